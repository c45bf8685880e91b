"""Encodes requests as frames, and checks their size.

The client sends no oversized frame, because it would end the stream with all its subscriptions.
"""

from __future__ import annotations

from collections.abc import Iterable
from functools import lru_cache
from typing import Any

from .. import _proto as pb

#: The largest value of `limits.frame`, for nodes that do not report theirs.
DEFAULT_MAX = 64 << 20


def encode_frame(id: int, kind: dict[str, Any]) -> bytes:
    """Return a `ClientFrame` with one request. `kind` has the other fields of the `Request`."""
    if "publish" not in kind:
        return pb.ClientFrame(requests=[pb.Request(id=id, **kind)]).SerializeToString()
    # The fields around a publish are encoded by hand, because protobuf would copy it twice.
    publish = kind["publish"].SerializeToString()
    request = b"\x08%b\x2a%b%b" % (_varint(id), _length(len(publish)), publish)
    return b"\x0a%b%b" % (_length(len(request)), request)


def _varint(number: int) -> bytes:
    digits = []
    while number >= 0x80:
        digits.append(number & 0x7F | 0x80)
        number >>= 7
    digits.append(number)
    return bytes(digits)


_length = lru_cache(maxsize=1_024)(_varint)


def reported_max(headers: Iterable[tuple[str, str | bytes]]) -> int:
    """Return the limit in the headers of a session's stream."""
    text = next((value for name, value in headers if name == "waxwing-frame-max"), "")
    return int(text) if text.isdigit() else DEFAULT_MAX


def too_large(frame: bytes, frame_max: int) -> pb.Error:
    """Return the error for a frame with one request. Its code names the largest part."""
    [request] = pb.ClientFrame.FromString(frame).requests
    size = len(frame)
    if len(request.publish.payload or request.call.payload or request.respond.payload) > size // 2:
        code, hint = "payload_too_large", "send a reference instead"
    elif len(request.track.meta or request.update.meta) > size // 2:
        code, hint = "metadata_too_large", "every watcher receives the metadata: keep it small"
    else:
        code, hint = "frame_too_large", "use shorter names and headers, or fewer topics at once"
    message = f"a request of {size} bytes is larger than limits.frame, {frame_max}"
    return pb.Error(code=code, message=message, hint=hint)
