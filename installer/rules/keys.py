"""The form of a public key: 32 bytes in Z85 (rfc.zeromq.org/spec/32)."""

import re
import string

Z85 = string.digits + string.ascii_letters + ".-:+=^!/*?&<>()[]{}@%$#"
PUBLIC_KEY = re.compile(f"[{re.escape(Z85)}]{{40}}")
