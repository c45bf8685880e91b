#!/usr/bin/env python3
"""Follows docs/recipes/rails.md in a new Rails application, with three nodes that use TLS.

    scripts/checks/rails_recipe.py WAXWING

The gem installs from a Git URL, and from its built file. A page in Chromium receives broadcasts,
and catches up after a kill. Jobs follow their transaction and the rules of Active Job. Rails' Redis
adapter reaches a node.

The folder rails_recipe has the application's own files.
"""

from __future__ import annotations

import re
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress
from pathlib import Path
from urllib.error import HTTPError
from urllib.request import urlopen

from cluster_checks import NotRun, expect, main, run_script, wait
from nodes import ENVIRONMENT, Failed, Node, free_port, run
from postgres import Postgres, temporary_postgres
from ruby_gem import GEM, app_nodes

HERE = Path(__file__).resolve().parent
RECIPE = (GEM.parents[1] / "docs/recipes/rails.md").read_text()
BLOCKS = re.findall(r"^```\w+\n(.*?)^```$", RECIPE, re.S | re.M)
OWN_FILES = {
    ".": ["jobs_test.rb", "redis_test.rb", "tenant.rb"],
    "app/controllers": ["orders_controller.rb"],
    "app/jobs": ["counting_job.rb", "receipt_job.rb"],
    "app/models": ["order.rb", "run.rb"],
    "db": ["schema.rb"],
}
SKIPPED = (
    "bundle git javascript sprockets spring listen bootsnap action-mailer action-mailbox "
    "action-text active-storage system-test jbuilder webpack-install"
)
# Debian lacks the gems for development that a new application lists.
GEMS = ["railties", "activerecord", "activejob", "actioncable", "pg", "puma"]
GEMFILE = "".join(f'gem "{it}"\n' for it in GEMS) + 'gem "turbo-rails", path: "turbo"\n'
TURBO_GEM = 'Gem::Specification.new("turbo-rails", "2.0") { _1.summary = _1.author = "-" }'


def blocks(part: str) -> str:
    found = "".join(block for block in BLOCKS if part in block)
    expect(f"the recipe has a block with {part}", found)
    return found


def check_built_gem(shop: Path, variables: Mapping[str, str]) -> None:
    (shop / "Gemfile").write_text(f'{GEMFILE}gem "waxwing-client"\n')
    script = f"""
        gem build -C {GEM} waxwing-client.gemspec --output "$PWD/waxwing-client.gem"
        gem install --local waxwing-client.gem
        bundle install --local
        bin/rails runner 'load "transaction.rb"; puts $LOADED_FEATURES.grep(/waxwing_adapter/)'"""
    printed = run_script(script, shop, variables)
    expect(f"Rails loads the installed gem: {printed}", "/gems/waxwing-client-" in printed)


def create(program: Path, folder: Path) -> Path:
    """Creates the application, and makes the recipe's edits."""
    clone, shop = folder / "waxwing", folder / "shop"
    shutil.copytree(GEM, clone / "clients/ruby")
    commit = "git init -q; git add .; git -c user.name=test -c user.email=test commit -qm gem"
    run_script(commit, clone, {})
    skips = " ".join(f"--skip-{it}" for it in SKIPPED.split())
    run_script(f"rails new shop --database postgresql {skips}", folder, {})
    for place, names in OWN_FILES.items():
        for name in names:
            shutil.copy(HERE / "rails_recipe" / name, shop / place)
    (shop / "turbo/lib").mkdir(parents=True)
    (shop / "turbo/turbo-rails.gemspec").write_text(TURBO_GEM)
    shutil.copy(HERE / "frameworks/rails/lib/turbo.rb", shop / "turbo/lib/turbo-rails.rb")
    scripts = HERE / "node_modules/@hotwired/turbo-rails/app/assets/javascripts"
    shutil.copy(scripts / "turbo.js", shop / "public")

    def insert(file: str, after: str, text: str) -> None:
        content = (shop / file).read_text()
        expect(f"{file} has {after}", after in content)
        (shop / file).write_text(content.replace(after, f"{after}\n{text}", 1))

    def edit(file: str, after: str, own: str = "") -> None:
        insert(file, after, blocks(f"# {file}") + own)

    gem = blocks("# Gemfile").replace("/srv/git/waxwing", str(clone))
    (shop / "Gemfile").write_text(GEMFILE + gem)
    # With a Git source, Bundler installs into this folder.
    run_script("bundle install --local", shop, {"GEM_HOME": str(folder / "gems")})
    run(program, "init", cwd=shop)
    with (shop / "waxwing.app.toml").open("a") as file:
        file.write(blocks("# waxwing.app.toml"))
    (shop / "config/cable.yml").write_text(blocks("# config/cable.yml"))
    edit("config/application.rb", "< Rails::Application")
    edit("config/routes.rb", "draw do", 'get "/orders/:view", to: "orders#show"')
    edit(
        "app/views/layouts/application.html.erb",
        "<head>",
        '<script type="module" src="/turbo.js"></script>',
    )
    views = {"cable": '<%= turbo_stream_from "orders" %>', "events": blocks("waxwing_stream_from")}
    (shop / "app/views/orders").mkdir()
    (shop / "app/views/orders/_order.html.erb").write_text("<li><%= order.name %></li>")
    for name, tag in views.items():
        (shop / f"app/views/orders/{name}.html.erb").write_text(f'{tag}<ul id="orders"></ul>')
    (shop / "transaction.rb").write_text(blocks("Order.transaction"))
    return shop


@contextmanager
def running(command: list[str], log: Path, variables: Mapping[str, str]) -> Iterator[None]:
    with log.open("ab") as output:
        process = subprocess.Popen(
            command, cwd=log.parent, env={**ENVIRONMENT, **variables}, stdout=output, stderr=output
        )
    try:
        yield
    except Failed as failure:
        raise Failed(f"{failure}\n--- {log.name}\n{log.read_text()[-3000:]}") from None
    finally:
        process.kill()
        process.wait()


def status_of(url: str, body: bytes | None = None) -> int:
    with suppress(OSError):
        try:
            with urlopen(url, body, timeout=20) as answer:
                return int(answer.status)
        except HTTPError as error:
            return error.code
    return 0


def check_pages(shop: Path, url: str, variables: Mapping[str, str], node: Node) -> None:
    """Pages connect to `node`."""
    log = shop / "pages.log"

    def shows(line: str) -> None:
        wait(f"Chromium prints {line!r}", lambda: line in log.read_text().splitlines())

    with running(["node", str(HERE / "rails_recipe/pages.mjs"), url], log, {}):
        shows("connected")
        run_script("bin/rails runner transaction.rb", shop, variables)
        shows("cable: tea")
        shows("events: tea")
        node.kill()
        broadcast = (
            'Turbo::StreamsChannel.broadcast("orders", "append", "orders", "<li>missed</li>")'
        )
        run_script(f"bin/rails runner '{broadcast}'", shop, variables)
        node.ca = None  # The node derives its certificate.
        node.start_again()
        shows("events: tea missed")


def check_redis_adapter(shop: Path, variables: Mapping[str, str], node: Node) -> None:
    with (shop / "Gemfile").open("a") as file:
        file.write('gem "redis"\n')
    (shop / "config/cable.yml").write_text(
        blocks("ssl_params").replace("production", "development")
    )
    shutil.copy(node.folder / "ca.pem", shop / "config")
    redis = {"WAXWING_REDIS_URL": f"rediss://{node.redis}", "WAXWING_KEY": node.key}
    run_script(
        "bundle install --local; bin/rails runner redis_test.rb", shop, {**variables, **redis}
    )


def check_application(program: Path, folder: Path, database: Postgres) -> None:
    shop, port = create(program, folder), free_port()
    url = f"http://127.0.0.1:{port}"
    app_file = (shop / "waxwing.app.toml").read_text().replace("${APP_URL}", url)
    run(program, "database", "migrate", "--database", database.url, cwd=shop)
    (folder / "database-url").write_text(database.url)
    (folder / "database-url").chmod(0o600)
    with app_nodes(program, app_file, "--database-url-file", folder / "database-url") as (
        nodes,
        app,
    ):
        variables = {"WAXWING_APP": app, "DATABASE_URL": database.url, "GEM_HOME": f"{folder}/gems"}
        run_script("bin/rails db:schema:load", shop, variables)
        server = ["bin/rails", "server", "--binding=127.0.0.1", f"--port={port}"]
        with running(server, shop / "server.log", variables):
            wait("Rails answers", lambda: status_of(f"{url}/orders/cable") == 200)
            expect("an unsigned call is refused", status_of(f"{url}/waxwing", b"{}") == 401)
            print(run_script("bin/rails runner jobs_test.rb", shop, variables))
            check_pages(shop, url, variables, nodes[2])
        check_built_gem(shop, variables)
        check_redis_adapter(shop, variables, nodes[0])


def recipe(program: Path) -> None:
    if not all(map(shutil.which, ["rails", "puma", "chromium"])):
        raise NotRun("needs Rails, Puma and Chromium")
    with tempfile.TemporaryDirectory() as folder, temporary_postgres(fsync="off") as database:
        check_application(program, Path(folder), database)


if __name__ == "__main__":
    sys.exit(main({"recipe": recipe}, __doc__))
