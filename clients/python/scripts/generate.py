#!/usr/bin/env python3
"""Write the protocol code in `waxwing_client/_proto` from the .proto files of this repository.

    pip install -e 'clients/python[dev]' && python clients/python/scripts/generate.py

For each .proto file, there is a Python module with the compiled descriptor and a stub with the
types. The module works with each version of protobuf that `pyproject.toml` allows, unlike the code
that protoc writes.
"""

from __future__ import annotations

import re
import sys
import tempfile
from pathlib import Path

import grpc_tools
from google.protobuf.descriptor_pb2 import FileDescriptorProto, FileDescriptorSet
from grpc_tools import protoc

PACKAGE = Path(__file__).resolve().parent.parent / "src" / "waxwing_client" / "_proto"
PROTO = PACKAGE.parents[4] / "proto"
FILES = ("frames", "pubsub", "presence", "control")

MODULE = '''"""Messages of waxwing/v1/{name}.proto. Written by scripts/generate.py."""

from ._load import load

_DESCRIPTOR = (
{lines}
)

globals().update(load(_DESCRIPTOR))
'''
STUB = '"""Messages of waxwing/v1/{name}.proto. Written by scripts/generate.py."""\n\n{types}'


def generate() -> dict[str, str]:
    """Return the content of each file."""
    with tempfile.TemporaryDirectory() as folder:
        out, include = Path(folder), Path(grpc_tools.__file__).parent / "_proto"
        run_protoc(f"-I{PROTO}", f"-I{include}", "--include_imports", f"-o{out / 'all'}")
        compiled = FileDescriptorSet.FromString((out / "all").read_bytes())
        for file in compiled.file:
            keep_used(file)
        (out / "used").write_bytes(compiled.SerializeToString())
        run_protoc(f"--descriptor_set_in={out / 'used'}", f"--pyi_out={out}")
        stubs = {name: (out / "waxwing" / "v1" / f"{name}_pb2.pyi").read_text() for name in FILES}
    files = {}
    for file in compiled.file:
        name = Path(file.name).stem
        if name not in FILES:
            continue
        lines = "\n".join(f"    {line!r}" for line in pieces(file.SerializeToString()))
        files[f"{name}_pb2.py"] = MODULE.format(name=name, lines=lines)
        # protoc writes absolute imports, but the package has its own folder for these modules.
        types = re.sub(r"^from waxwing\.v1 import", "from . import", stubs[name], flags=re.M)
        types = re.sub(r"^ +\w+_FIELD_NUMBER: .*\n", "", types, flags=re.M)
        files[f"{name}_pb2.pyi"] = STUB.format(name=name, types=types)
    return files


def run_protoc(*arguments: str) -> None:
    if protoc.main(["protoc", *arguments, *(f"waxwing/v1/{name}.proto" for name in FILES)]) != 0:
        sys.exit("protoc failed")


def keep_used(file: FileDescriptorProto) -> None:
    """Remove the services, whose methods the client names itself, and what only operators need."""
    file.ClearField("service")
    file.ClearField("options")
    if file.name == "waxwing/v1/control.proto":
        used = [it for it in file.message_type if "Lease" in it.name or "RemoveUser" in it.name]
        del file.message_type[:]
        file.message_type.extend(used)


def pieces(data: bytes) -> list[bytes]:
    return [data[at : at + 60] for at in range(0, len(data), 60)]


def main() -> None:
    for name, text in generate().items():
        (PACKAGE / name).write_text(text)
        print(PACKAGE / name)


if __name__ == "__main__":
    main()
