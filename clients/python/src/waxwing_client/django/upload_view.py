"""The view that receives files from pages, and the ticket that allows it.

A file reaches the storage only after all checks. Its name is never a part of its key.
"""

from __future__ import annotations

import json
import re
import secrets
import time
from collections.abc import Mapping, Sequence
from contextlib import suppress
from tempfile import SpooledTemporaryFile
from typing import IO, Any

from django.conf import settings
from django.core import signing
from django.core.exceptions import ImproperlyConfigured
from django.core.files.storage import default_storage
from django.core.files.uploadedfile import UploadedFile
from django.http import HttpRequest, JsonResponse, UnreadablePostError
from django.template.defaultfilters import filesizeformat
from django.urls import NoReverseMatch, reverse
from django.views.decorators.http import require_POST

from ..state import Refused
from .handler import View, _AllAliases, _exempt
from .uploads import (
    LIFETIME,
    REFERENCE_SALT,
    ROOT,
    WAITING_MAX,
    Upload,
    ages_in,
    declared_name,
    owner_of,
    unsign,
)

_TICKET_SALT = "waxwing.upload.ticket"
_BYTES = "application/octet-stream"
_STATUS = {
    "upload_forbidden": 403,
    "file_too_large": 413,
    "bad_file_type": 415,
    "too_many_files": 429,
}
#: The standard type, by the label that Windows gives a file and the end of the file's name.
_WINDOWS_TYPES = {
    ("application/vnd.ms-excel", ".csv"): "text/csv",
    ("application/x-zip-compressed", ".zip"): "application/zip",
}
_FIRST_BYTES = {
    "image/png": rb"\x89PNG\r\n\x1a\n",
    "image/jpeg": rb"\xff\xd8\xff",
    "image/gif": rb"GIF8[79]a",
    "image/webp": rb"(?s)RIFF....WEBP",
    "application/pdf": rb"%PDF-",
}


def upload_handler() -> View:
    """Return the view for the files of live parts: `path("waxwing/upload", upload_handler())`.

    It checks a ticket from the page, so it needs no login and no CSRF token. Files wait for their
    event in the folder `waxwing-uploads` of `default_storage`. Don't serve this folder.
    `manage.py waxwing_clean_uploads` deletes the files that have waited for two hours.
    """
    return _view


def describe(call: Mapping[str, Any], limits: Mapping[str, Upload]) -> str:
    """Return the attribute `data-waxwing-uploads` for the part and the user of a call."""
    try:
        url = reverse(_view)
    except NoReverseMatch:
        hint = 'add path("waxwing/upload", upload_handler()) to the root urls.py'
        raise ImproperlyConfigured(f"{call['name']} has uploads but no route; {hint}") from None
    fields = {name: vars(it) | {"types": list(it.types)} for name, it in limits.items()}
    owner = owner_of(call)
    # In a common folder, one guest could use up the limit of all guests.
    folder = secrets.token_hex(16) if call["user"] is None else owner
    ticket = signing.dumps({"owner": owner, "folder": folder, "fields": fields}, salt=_TICKET_SALT)
    return json.dumps({"url": url, "ticket": ticket, "fields": fields})


@_exempt
@require_POST
def _view(request: HttpRequest) -> JsonResponse:
    try:
        return JsonResponse({"reference": receive(request)})
    except Refused as error:
        status = _STATUS.get(str(error.code), 400)
        return JsonResponse({"reason": error.code, "message": str(error)}, status=status)


vars(_view)["_non_atomic_requests"] = _AllAliases()  # A slow upload must hold no transaction.


def receive(request: HttpRequest) -> str:
    """Check and store the file of a request. Return its reference, or raise `Refused`."""
    ticket = unsign(request.headers.get("x-upload-ticket", ""), _TICKET_SALT)
    field, name = request.GET.get("field", ""), request.GET.get("name", "")
    declared = ticket.get("fields", {})
    if (limits := declared.get(declared_name(declared, field))) is None:
        raise Refused("upload_forbidden", "This page may not upload the file. Reload the page.")
    is_name = re.fullmatch(r"[^/\\\x00-\x1f\x7f-\x9f]+", name) and name not in (".", "..")
    if not is_name or len(name.encode()) > 255:
        raise Refused("bad_file_name", "The name of the file is not allowed. Rename the file.")
    length = str(request.META.get("CONTENT_LENGTH"))
    if not re.fullmatch(r"[0-9]{1,18}", length) or (size := int(length)) > limits["max_size"]:
        most = filesizeformat(limits["max_size"])
        raise Refused("file_too_large", f"The file is too large. Choose one of at most {most}.")
    if sum(age <= LIFETIME for age in ages_in(ticket["folder"]).values()) >= WAITING_MAX:
        raise Refused("too_many_files", "You have uploaded too many files. Try again in an hour.")
    kind = _check_type(request.headers.get("x-upload-type", ""), name, limits["types"])
    memory, folder = settings.FILE_UPLOAD_MAX_MEMORY_SIZE or 1, settings.FILE_UPLOAD_TEMP_DIR
    with SpooledTemporaryFile(memory, dir=folder) as file:
        _copy(request, file, size)
        if not re.match(_FIRST_BYTES.get(kind, b""), file.read(12)):
            raise Refused("bad_file_type", f"The content is not {kind}. Choose another file.")
        file.seek(0)
        key = f"{ROOT}/{ticket['folder']}/{int(time.time())}-{secrets.token_hex(16)}"
        key = default_storage.save(key, UploadedFile(file, "upload", _BYTES, size))
    reference = {"owner": ticket["owner"], "field": field, "key": key, "name": name}
    return signing.dumps(reference | {"type": kind, "size": size}, salt=REFERENCE_SALT)


def _check_type(header: str, name: str, allowed: Sequence[str]) -> str:
    found = re.fullmatch(r"([a-z]{1,20}/[a-z0-9._+-]{1,127}) *(;.*)?", header.lower())
    kind = found[1] if found else _BYTES
    if kind not in allowed:
        kind = _WINDOWS_TYPES.get((kind, name[-4:].lower()), kind)
    group = kind.partition("/")[0] + "/*"
    # Other images, such as SVG, can hold scripts.
    is_in_group = group in allowed and (group != "image/*" or kind in _FIRST_BYTES)
    if allowed and kind not in allowed and not is_in_group:
        raise Refused("bad_file_type", f"This type is not allowed. Use {', '.join(allowed)}.")
    return kind


def _copy(request: HttpRequest, file: IO[bytes], size: int) -> None:
    with suppress(UnreadablePostError):
        while file.tell() <= size and (chunk := request.read(1 << 16)):
            file.write(chunk)
    if file.tell() != size:
        raise Refused("upload_failed", "The upload was interrupted. Send the file again.")
    file.seek(0)
