"""Writes docs/reference/python.md from the signatures and docstrings of the package.

python clients/python/scripts/reference.py
"""

from __future__ import annotations

import ast
import copy
import re
from collections.abc import Iterator
from itertools import takewhile
from pathlib import Path

SOURCE = Path(__file__).resolve().parents[1] / "src" / "waxwing_client"
PAGE = Path(__file__).resolve().parents[3] / "docs" / "reference" / "python.md"

HEAD = """# Python package

These are the items of the package `waxwing-client`. [Clients](../clients.md#python) and
[Django](../recipes/django.md) show their use. `clients/python/scripts/reference.py` generates this
page from the source. `waxwing_client.django` also exports the functions of `waxwing_client.jobs`.
"""
#: Headings, with the files that define their items. A package lists its items in `__all__`.
SECTIONS = {
    "waxwing_client.http": "http.py",
    "waxwing_client.handlers": "handlers.py",
    "waxwing_client.state": "state.py",
    "waxwing_client.jobs": "jobs/__init__.py",
    "waxwing_client.worker": "worker.py",
    "waxwing_client.django": "django/__init__.py",
    "waxwing_client.django.testing": "django/testing.py",
    "Template tags": "django/templatetags/waxwing.py",
    "waxwing_client": "__init__.py",
    "waxwing_client.testing": "testing/__init__.py",
    "Fixtures for pytest": "testing/plugin.py",
}
#: Items from other files, such as results and base classes.
UNLISTED = {
    "django/__init__.py": [("django/base.py", "LiveBase")],
    "django/testing.py": [("django/pieces.py", it) for it in ("capture_pieces", "CapturedPieces")],
    "http.py": [("model.py", it) for it in ("History", "EventReply", "StoredState")],
    "__init__.py": [("subscription.py", "EventStream")],
}

#: Classes whose objects users create.
_CREATED = ("Http", "Cluster", "LivePage", "Output", "Refused", "Worker")
#: Classes whose attributes are no arguments.
_WITHOUT_FIELDS = ("Commands", "Component", "FormData", "Live", "LiveBase", "StateTopic")
_IMPLICIT = ("self", "cls", "context", "parser")

Function = ast.FunctionDef | ast.AsyncFunctionDef
Item = Function | ast.ClassDef


def render() -> str:
    """Return the page."""
    lines = [HEAD]
    for heading, file in SECTIONS.items():
        lines += [f"## {heading}", "", "| Item | Description |", "| --- | --- |"]
        unlisted = [_find(SOURCE / other, name) for other, name in UNLISTED.get(file, [])]
        for path, item in [*_items(SOURCE / file), *unlisted]:
            for signature, text in _rows(item, path.read_text().splitlines()):
                cells = (cell.replace("|", "\\|") for cell in (f"`{signature}`", _prose(text)))
                lines.append(f"| {' | '.join(cells)} |")
        lines.append("")
    return "\n".join(lines)


def _items(path: Path) -> list[tuple[Path, Item]]:
    """Return the public functions and classes of a module, each with the file that defines it."""
    module = ast.parse(path.read_text())
    if path.name != "__init__.py":
        items = (it for it in module.body if isinstance(it, Item) and not _is_overload(it))
        return [(path, it) for it in items if it.name[0] != "_"]
    [public] = (
        ast.literal_eval(it.value)
        for it in module.body
        if isinstance(it, ast.Assign) and ast.unparse(it.targets[0]) == "__all__"
    )
    return [
        _find(path.parents[it.level - 1] / f"{it.module}.py", alias.name)
        for it in ast.walk(module)
        if isinstance(it, ast.ImportFrom) and it.level
        if (it.level, it.module) != (2, "jobs")  # has its own section
        for alias in it.names
        if alias.name in public and alias.name != "js"  # the empty `Commands`
    ]


def _is_overload(item: Item) -> bool:
    return "overload" in map(ast.unparse, item.decorator_list)


def _find(path: Path, name: str) -> tuple[Path, Item]:
    return next(found for found in _items(path) if found[1].name == name)


def _rows(item: Item, source: list[str]) -> Iterator[tuple[str, str]]:
    """Yield the signature and the text of an item, and of each method that has a docstring."""
    text = ast.get_docstring(item) or ""
    if not isinstance(item, ast.ClassDef):
        yield _signature(item.name, item), text
        return
    methods: dict[str, Function] = {}
    for method in (it for it in item.body if isinstance(it, Function)):
        if not _is_overload(method):
            methods.setdefault(method.name, method)  # A property comes before its setter.
    fields = {}
    for field in (it for it in ast.walk(item) if isinstance(it, ast.AnnAssign | ast.Assign)):
        target = field.target if isinstance(field, ast.AnnAssign) else field.targets[0]
        name = ast.unparse(target).removeprefix("self.")
        above = (line.strip() for line in reversed(source[: field.lineno - 1]))
        comment = [line[3:] for line in takewhile(lambda line: line.startswith("#: "), above)]
        if name[0] != "_" and comment:
            text += f"\n- `{name}`: {' '.join(reversed(comment))}"
        if field in item.body and item.name not in _WITHOUT_FIELDS:
            fields[name] = field
    if item.name in _CREATED:
        yield f"{item.name}({_arguments(methods['__init__'])})", text
    else:
        bases = [ast.unparse(it).partition("[")[0].replace("define.", "jobs.") for it in item.bases]
        public = [name for name in fields if not name.startswith("_")]
        names = public or [it for it in bases if it not in ("AsyncResource", "Generic")]
        yield item.name + (f"({', '.join(names)})" if names else ""), text
    for name, method in methods.items():
        if (name[0] != "_" or name == "__call__") and (text := ast.get_docstring(method) or ""):
            yield _signature(f"{item.name}.{name}", method), text


def _signature(name: str, function: Function) -> str:
    result = ast.unparse(function.returns) if function.returns else "None"
    is_shown = result != "None" and not re.search(r"\b(_|Any\b)", result)
    is_property = any(ast.unparse(it) == "property" for it in function.decorator_list)
    call = name if is_property else f"{name}({_arguments(function)})"
    wait = "await " if isinstance(function, ast.AsyncFunctionDef) else ""
    return f"{wait}{call}{f' -> {result}' if is_shown else ''}"


def _arguments(function: Function) -> str:
    """Return the arguments with their defaults. Editors show the types."""
    arguments = copy.deepcopy(function.args)
    arguments.args = [it for it in arguments.args if it.arg not in _IMPLICIT]
    arguments.posonlyargs = [it for it in arguments.posonlyargs if it.arg not in _IMPLICIT]
    for argument in ast.walk(arguments):
        if isinstance(argument, ast.arg):
            argument.annotation = None
    return ast.unparse(arguments)


def _prose(docstring: str) -> str:
    """Return a docstring as one line, without its examples."""
    text = re.sub(r"^ {4}.*$", "", docstring, flags=re.MULTILINE)
    return " ".join(re.sub(r"\s*\n- ", "<br>", text).split())


if __name__ == "__main__":
    PAGE.write_text(render())
