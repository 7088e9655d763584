---
# A dry run goes on, because `make boards` makes one before it creates the token.
- name: Check that the gateway has tokens
  ansible.builtin.assert:
    that: not raftpi_lacks_tokens
    fail_msg: >-
      Nothing was installed. The gateway needs tokens, also if only the board itself can connect. `make boards` creates the first token.
      Or run `raftpi web-token anna --admin --file web-tokens.toml`, and set raftpi_web_tokens to the path of this file
    quiet: true
  ignore_errors: "{{ ansible_check_mode }}"
  any_errors_fatal: true
