"""A page in a browser, together with the errors that the browser reports about it."""

from urllib.parse import urlsplit

from playwright.sync_api import Browser, ConsoleMessage, Page, Request

# Generous, because the machine may be busy. No test waits longer than necessary.
TIMEOUT_MS = 20_000


class Visit:
    """A page in a browser profile of its own.

    `errors` has what the console or a script reports, and requests to another origin.
    """

    def __init__(self, browser: Browser, url: str, **options: object) -> None:
        """Open `url`; `options` are those of `Browser.new_context`."""
        self.errors: list[str] = []
        self._ignored: list[str] = []
        self._context = browser.new_context(**options)  # type: ignore[arg-type]
        self._context.set_default_timeout(TIMEOUT_MS)
        self._context.on("request", self._check_request)
        self._context.on("console", self._check_console)
        self._context.on("weberror", lambda error: self.errors.append(str(error.error)))
        self.page: Page = self._context.new_page()
        self.page.goto(url)

    def ignore(self, text: str) -> None:
        """Drop the errors that contain `text`, because the test itself caused them.

        This includes later errors of the console, which reports a failed request with a delay.
        """
        self._ignored.append(text)
        self.errors = [error for error in self.errors if text not in error]

    def close(self) -> None:
        """Close the page, which also ends its event stream."""
        self._context.close()

    def _check_request(self, request: Request) -> None:
        url = urlsplit(request.url)
        if request.is_navigation_request() or url.scheme in ("data", "blob"):
            return
        if url[:2] != urlsplit(request.frame.url)[:2]:
            self.errors.append(f"request to another origin: {request.url}")

    def _check_console(self, message: ConsoleMessage) -> None:
        if message.type == "error":
            error = f"{message.text} ({message.location['url']})"
            if not any(text in error for text in self._ignored):
                self.errors.append(error)
