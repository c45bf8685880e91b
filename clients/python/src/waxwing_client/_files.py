"""Follows the files of keys and certificates. A bad file never replaces a good value."""

from __future__ import annotations

import logging
import os
from collections.abc import Callable
from pathlib import Path
from typing import Generic, TypeVar

Value = TypeVar("Value")
log = logging.getLogger("waxwing_client")


class FromFiles(Generic[Value]):
    """The result of `load(*files)`. Only the first load raises its error. Threads can share it."""

    def __init__(self, load: Callable[..., Value], *files: str | os.PathLike[str] | None) -> None:
        self._load = load
        # The program may change its folder later.
        self._files = [Path(it).absolute() if it else None for it in files]
        named = [it for it in self._files if it]
        # A pipe can be read only once.
        self._followed = named if all(map(os.path.isfile, named)) else []
        self._last = self._contents(), load(*files)

    def get(self) -> Value:
        """Load the value again if a file has changed."""
        seen, value = self._last
        if (contents := self._contents()) != seen:
            try:
                is_empty = any(it is not None and not it.strip() for it in contents)
                if is_empty or not (loaded := self._load(*self._files)):
                    raise ValueError("a file is empty")
                value = loaded
            except (OSError, ValueError) as error:
                names = ", ".join(map(str, self._followed))
                log.warning("the client keeps the last good content of %s: %s", names, error)
            self._last = contents, value
        return value

    def _contents(self) -> list[bytes | None]:
        return [_content(it) for it in self._followed]


def _content(file: Path) -> bytes | None:
    try:
        return file.read_bytes()
    except OSError:
        return None
