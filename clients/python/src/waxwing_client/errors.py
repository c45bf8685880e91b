"""Errors of the clients."""

from __future__ import annotations


class WaxwingError(Exception):
    """A request that failed. The text has the reason and the next step."""

    def __init__(
        self, message: str, *, code: str = "", hint: str = "", retry_after: float | None = None
    ) -> None:
        super().__init__(f"{message} ({hint})" if hint else message)
        #: The name of the error in the nodes' answers, such as `forbidden` or `no_history`.
        self.code = code
        #: What to do, if it is known.
        self.hint = hint
        #: Seconds to wait before the next try, if the node has sent them.
        self.retry_after = retry_after


class NoNodeError(WaxwingError, ConnectionError):
    """No node has answered. The text has the reason for each address."""


class SettingError(WaxwingError, ValueError):
    """An argument or a variable has a wrong value. The text begins with its name."""

    def __init__(self, name: str, reason: str, hint: str = "") -> None:
        super().__init__(f"{name}: {reason}", code="invalid", hint=hint)


class MissingFileError(SettingError, FileNotFoundError):
    """An argument or a variable names a file that does not exist."""
