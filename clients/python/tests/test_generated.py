"""Generated files belong to their sources: the protocol code, and the reference in the manual."""

from __future__ import annotations

import sys
from importlib import import_module, metadata
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parent.parent


def test_protocol_code_is_current() -> None:
    pytest.importorskip("grpc_tools", reason="pip install -e 'clients/python[dev]'")
    wanted = next(it for it in metadata.requires("waxwing-client") or () if "grpcio-tools" in it)
    if f"=={metadata.version('grpcio-tools')}" not in wanted:
        pytest.skip(f"this test needs {wanted}")
    sys.path.append(str(ROOT / "scripts"))
    for name, text in import_module("generate").generate().items():
        file = ROOT / "src" / "waxwing_client" / "_proto" / name
        assert file.read_text() == text, "run: python scripts/generate.py"


def test_reference_is_current() -> None:
    sys.path.append(str(ROOT / "scripts"))
    reference = import_module("reference")
    assert reference.PAGE.read_text() == reference.render(), "run: python scripts/reference.py"
