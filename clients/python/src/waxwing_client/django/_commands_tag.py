"""The tag `{% js %}`. A wrong command fails when the template is compiled."""

from __future__ import annotations

import re
from itertools import groupby
from typing import Any

from django.template import Context, Node, TemplateSyntaxError, Variable, VariableDoesNotExist
from django.template.base import FilterExpression, Parser, Token
from django.utils.html import escape

from .._annotations import signature
from .commands import command, js

_EXAMPLE = 'write {% js toggle "#menu" then focus "#search" %}'


class CommandsNode(Node):
    """A chain of commands, each with its function and its arguments."""

    def __init__(self, parser: Parser, token: Token) -> None:
        self.calls = []
        if "{{" in token.contents:
            raise TemplateSyntaxError('js has {{ in a text; insert a variable as in "#{me}-menu"')
        groups = groupby(token.split_contents()[1:], lambda it: it == "then")
        for name, *words in (words for is_then, words in groups if not is_then):
            pairs = [re.fullmatch(r"(\w+)=(.+)", it) or it for it in words]
            values = [parser.compile_filter(it) for it in pairs if isinstance(it, str)]
            named = {it[1]: parser.compile_filter(it[2]) for it in pairs if not isinstance(it, str)}
            try:
                signature(function := command(name)).bind(js, *values, **named)
            except ValueError as error:
                raise TemplateSyntaxError(str(error)) from None
            except TypeError as error:
                raise TemplateSyntaxError(f"js {name}: {error}; {_EXAMPLE}") from None
            self.calls.append((function, values, named))
        if not self.calls:
            raise TemplateSyntaxError(f"js has no command; {_EXAMPLE}")

    def render(self, context: Context) -> str:
        chain = js
        for function, values, named in self.calls:
            given = {name: _resolve(it, context) for name, it in named.items()}
            chain = function(chain, *(_resolve(it, context) for it in values), **given)
        return escape(chain)


def _resolve(expression: FilterExpression, context: Context) -> Any:
    """Only the template's own texts have variables in braces. A user's text stays as it is."""

    def insert(found: re.Match[str]) -> str:
        try:
            return str(Variable(found[1]).resolve(context))
        except VariableDoesNotExist:
            text = f"js can't fill in {found[0]}"
            raise TemplateSyntaxError(f"{text}; name a variable of the template") from None

    if isinstance(expression.var, str) and not expression.filters:
        return re.sub(r"\{([A-Za-z][\w.]*)\}", insert, expression.var)
    return expression.resolve(context)
