#!/usr/bin/env python3
"""Follows docs/recipes/rails.md in a new application of Rails 7.2, with three nodes that use TLS.

    scripts/checks/rails_recipe.py WAXWING [CHECK ..]

recipe     The gem installs from a Git URL, and from its built file. Pages in Chromium show each
           update once, or refresh, through visits and restarts of all nodes: pages.mjs. Jobs follow
           their transaction and the rules of Active Job, in the worker and pushed. A long job runs
           once while Puma restarts and nodes are killed, and again after a kill of the worker.
           Rails' Redis adapter reaches a node. Needs root.
own-rails  The worker runs a job with this machine's Rails, which is 6.1 in Debian 12.

The application runs in Debian 13, which the first run installs in the build folder. The folder
rails_recipe has the application's own files. With LONG_JOB_S=120, the long job takes this many
seconds, in a queue with the default timeout.
"""

from __future__ import annotations

import os
import re
import shlex
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from urllib.error import HTTPError
from urllib.request import urlopen

import debian13
from cluster_checks import PATIENCE_S, NotRun, expect, main, run_script, wait, write_private
from nodes import ENVIRONMENT, Failed, Node, free_port, run, wait_until
from postgres import Postgres, processes, temporary_postgres
from ruby_gem import GEM, app_nodes

HERE = Path(__file__).resolve().parent
RECIPE = (GEM.parents[1] / "docs/recipes/rails.md").read_text()
BLOCKS = re.findall(r"^```\w+\n(.*?)^```$", RECIPE, re.S | re.M)
OWN_FILES = {
    ".": ["application_test.rb", "jobs_test.rb", "redis_test.rb", "tenant.rb"],
    "app/controllers": ["notes_controller.rb", "orders_controller.rb"],
    "app/jobs": ["counting_job.rb", "digest_job.rb", "long_job.rb", "receipt_job.rb"],
    "app/models": ["note.rb", "order.rb", "run.rb"],
    "app/views/notes": ["show.html.erb"],
    "db": ["schema.rb"],
}
SKIPPED = (
    "bundle git javascript hotwire asset-pipeline bootsnap action-mailer action-mailbox "
    "action-text active-storage system-test jbuilder docker rubocop brakeman ci"
)
# Debian lacks the gems for development that a new application lists.
GEMS = ["railties", "activerecord", "activejob", "actioncable", "pg", "puma"]
GEMFILE = "".join(f'gem "{it}"\n' for it in GEMS) + 'gem "turbo-rails", path: "turbo"\n'
TURBO_GEM = 'Gem::Specification.new("turbo-rails", "2.0") { _1.summary = _1.author = "-" }'
TIMEOUT_S = 12
LONG_JOB_S = int(os.environ.get("LONG_JOB_S", 2 * TIMEOUT_S))
QUEUES = '[[app.queue]]\nname = "pushed"\npull = false\n'
if "LONG_JOB_S" not in os.environ:
    QUEUES += f'[[app.queue]]\nname = "long"\ntimeout = "{TIMEOUT_S}s"\n'
RULES = "".join(
    f'[[app.rule]]\npattern = "{stream}"\nhistory = "{history}"\n'
    for stream, history in {"plain": "off", "short*": "1"}.items()
)
ROUTES = """get "/orders", to: "orders#index"
get "/notes/:stream", to: "notes#show"
%w[create refresh replace_tag disconnect].each { post "/notes/:stream/#{_1}", to: "notes##{_1}" }"""


def blocks(part: str) -> str:
    found = "".join(block for block in BLOCKS if part in block)
    expect(f"the recipe has a block with {part}", found)
    return found


@contextmanager
def running(command: list[str], log: Path) -> Iterator[subprocess.Popen[bytes]]:
    """Runs a command during the block, and then kills its process group."""
    with log.open("ab") as output:
        process = subprocess.Popen(
            command,
            env=ENVIRONMENT,
            stdin=subprocess.DEVNULL,
            stdout=output,
            stderr=output,
            start_new_session=True,
        )
    try:
        yield process
    except Failed as failure:
        end = log.read_text(errors="replace")[-3000:]
        raise Failed(f"{failure}\n--- {log.name}\n{end}") from None
    finally:
        with suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)
        process.wait()


def status_of(url: str, body: bytes | None = None) -> int:
    with suppress(OSError):
        try:
            with urlopen(url, body, timeout=20) as answer:
                return int(answer.status)
        except HTTPError as error:
            return error.code
    return 0


class Shop:
    """The application. Its commands run in Debian 13, where `folder` is /tmp."""

    def __init__(self, folder: Path, database: Postgres):
        self.folder, self.files, self.database = folder, folder / "shop", database
        self.port = free_port()
        self.url = f"http://127.0.0.1:{self.port}"
        # With a Git source, Bundler installs into GEM_HOME.
        self.variables = {"DATABASE_URL": database.url, "GEM_HOME": "/tmp/gems"}

    def command(self, script: str, cwd: str = "shop") -> list[str]:
        return debian13.inside(self.folder, f"cd {cwd}\n{script}", self.variables)

    def run(self, script: str, cwd: str = "shop") -> str:
        return run_script(shlex.join(self.command(script, cwd)), self.folder, {})

    def runner(self, code: str) -> str:
        return self.run(f"bin/rails runner {shlex.quote(code)}")

    def test(self, command: str, skips: int = 0) -> None:
        """Runs Minitest, which also succeeds if it has no test, or skips all."""
        printed = self.run(command)
        summary = re.search(r"^[1-9]\d* runs, .* 0 failures, 0 errors, (\d+) skips", printed, re.M)
        if not summary or int(summary[1]) > skips:
            raise Failed(f"tests are missing or skipped in {command}:\n{printed}")
        print(f"{command}: {summary[0]}", flush=True)

    def insert(self, file: str, after: str, text: str) -> None:
        content = (self.files / file).read_text()
        expect(f"{file} has {after}", after in content)
        (self.files / file).write_text(content.replace(after, f"{after}\n{text}", 1))

    def has_pages(self) -> bool:
        return status_of(f"{self.url}/orders") == 200

    def runs(self, name: str) -> list[int]:
        """The process id of each run with this name."""
        pids = self.database.sql(f"SELECT pid FROM runs WHERE name = '{name}' ORDER BY id")
        return list(map(int, pids.split()))

    @contextmanager
    def puma(self) -> Iterator[subprocess.Popen[bytes]]:
        server = f"exec bin/rails server --binding=127.0.0.1 --port={self.port}"
        (self.files / "tmp/pids/server.pid").unlink(missing_ok=True)
        with running(self.command(server), self.folder / "puma.log") as process:
            wait("Rails answers", self.has_pages)
            yield process

    @contextmanager
    def worker(self) -> Iterator[subprocess.Popen[bytes]]:
        command = self.command("exec bin/rails waxwing:work")
        with running(command, self.folder / "worker.log") as process:
            yield process


def create(program: Path, shop: Shop) -> None:
    """Creates the application, and follows the recipe."""
    files = shop.files
    shutil.copytree(GEM, shop.folder / "waxwing/clients/ruby")
    commit = "git init -q; git add .; git -c user.name=test -c user.email=test commit -qm gem"
    shop.run(commit, "waxwing")
    skips = " ".join(f"--skip-{it}" for it in SKIPPED.split())
    shop.run(f"rails new shop --database postgresql {skips}", ".")
    for place, names in OWN_FILES.items():
        (files / place).mkdir(exist_ok=True)
        for name in names:
            shutil.copy(HERE / "rails_recipe" / name, files / place)
    (files / "turbo/lib").mkdir(parents=True)
    (files / "turbo/turbo-rails.gemspec").write_text(TURBO_GEM)
    shutil.copy(HERE / "frameworks/rails/lib/turbo.rb", files / "turbo/lib/turbo-rails.rb")
    scripts = HERE / "node_modules/@hotwired/turbo-rails/app/assets/javascripts"
    shutil.copy(scripts / "turbo.js", files / "public")
    layout = files / "app/views/layouts/application.html.erb"
    script = '<script type="module" src="/turbo.js"></script>'
    layout.write_text(re.sub("<%= stylesheet_link_tag.*", script, layout.read_text()))

    gem = blocks("# Gemfile").replace("/srv/git/waxwing", "/tmp/waxwing")
    (files / "Gemfile").write_text(GEMFILE + gem)
    run(program, "init", cwd=files)
    shop.run("bundle install --local; bin/rails generate waxwing:install")

    every_second = 'pattern = "* * * * * *"'
    cron = re.sub(r'pattern = ".*"', every_second, blocks("[[app.cron]]"))
    app_file = files / "waxwing.app.toml"
    # A page on localhost has another host than the nodes.
    origins = f'origins = ["http://localhost:{shop.port}", '
    text = app_file.read_text().replace("origins = [", origins)
    app_file.write_text(f"{text}{RULES}{cron}overlap = false\n{QUEUES}")
    shop.insert("config/routes.rb", "draw do", ROUTES)
    (files / "tmp/caching-dev.txt").touch()
    (files / "app/views/orders").mkdir()
    (files / "app/views/orders/_order.html.erb").write_text("<li><%= order.name %></li>")
    (files / "transaction.rb").write_text(blocks("Order.transaction"))
    (files / "options.rb").write_text(blocks("limits_concurrency"))


def start_again(node: Node) -> None:
    # With an authority, `start` would pass a certificate. This node derives its own.
    authority, node.ca = node.ca, None
    node.start_again()
    node.ca = authority
    access = ["--cluster-secret-file", node.folder / "cluster.secret", "--node", node.grpc]
    run(node.program, *access, "wait", "--members=3", "--converged", "--timeout=50s")


def check_pushed_jobs(shop: Shop) -> None:
    """No worker runs."""
    expect("an unsigned call is refused", status_of(f"{shop.url}/waxwing", b"{}") == 401)
    shop.test("QUEUE=pushed bin/rails runner jobs_test.rb")


def check_worker(shop: Shop) -> None:
    wait("the cron entry runs its class", lambda: shop.runs("digest"))
    shop.test("QUEUE=counting bin/rails runner jobs_test.rb")
    shop.test("bin/rails runner application_test.rb")
    tests = 'Dir["/tmp/waxwing/clients/ruby/test/rails/*_test.rb"].each { require _1 }'
    sources = "".join(it.read_text() for it in GEM.glob("test/rails/*_test.rb"))
    shop.test(f"bin/rails runner '{tests}'", skips=len(re.findall(r"needs_rails\W+8", sources)))
    shop.test("cd /tmp/waxwing/clients/ruby; ruby -I lib test/cable/calls_test.rb")
    job = shop.files / "app/jobs/digest_job.rb"
    job.write_text(job.read_text().replace('"digest"', '"edited"'))
    wait("the worker reloads an edited job", lambda: shop.runs("edited"))


def check_pages(shop: Shop, nodes: list[Node], *scenarios: str) -> None:
    """Runs pages.mjs, and the steps that it requests. Pages connect to the last node."""
    connection = shop.files / "app/channels/application_cable/connection.rb"
    without_login = connection.read_text()

    def restart_until_last() -> None:
        for node in nodes[:-1]:
            node.end()
            start_again(node)
        nodes[-1].end()

    steps: dict[str, Callable[[], object]] = {
        "order": lambda: shop.runner("transaction.rb"),
        "restart-until-last": restart_until_last,
        "start-last": lambda: start_again(nodes[-1]),
        "login": lambda: shutil.copy(HERE / "rails_recipe/login.rb", connection),
    }
    command = ["node", str(HERE / "rails_recipe/pages.mjs"), shop.url, *scenarios]
    pipe = subprocess.PIPE
    with subprocess.Popen(command, 0, env=ENVIRONMENT, stdin=pipe, stdout=pipe) as pages:
        assert pages.stdin
        assert pages.stdout
        try:
            for line in map(bytes.decode, pages.stdout):
                if line.startswith("? "):
                    steps[line.split()[1]]()
                    pages.stdin.write(b"\n")
                else:
                    print(line, end="", flush=True)
            expect("the scenarios of pages.mjs pass", pages.wait() == 0)
        finally:
            # Playwright closes Chromium at this signal, and exits.
            pages.send_signal(signal.SIGINT)
    connection.write_text(without_login)


def check_long_jobs(shop: Shop, nodes: list[Node]) -> None:
    """Three jobs would hold all threads of Puma. Each runs until the script releases it."""
    names = ["first", "second", "third"]

    def job(name: str) -> str:
        where = f"queue = 'long' AND payload->'arguments'->>0 = '{name}'"
        return shop.database.sql(f"SELECT status, attempt FROM waxwing.jobs WHERE {where}")

    def finish(name: str, runs: int) -> None:
        shop.database.sql(f"INSERT INTO runs (name) VALUES ('release {name}')")
        wait(f"the {name} job is done", lambda: job(name).startswith("done"))
        seen = job(name), len(shop.runs(name))
        expect(f"the {name} job has {runs} runs: {seen}", seen == (f"done|{runs}", runs))

    def pages_answer() -> bool:
        expect("pages answer while long jobs run", shop.has_pages())
        return True

    with shop.worker() as worker:
        with shop.puma() as puma:
            shop.runner(f"{names}.each {{ LongJob.perform_later(_1) }}")
            wait("the long jobs start", lambda: all(map(shop.runs, names)))
            end = time.monotonic() + LONG_JOB_S
            pages_answer()
            stop(puma)
        with shop.puma():
            # One of the nodes is the dispatcher, and one serves the worker.
            for node in nodes:
                node.kill()
                pages_answer()
                start_again(node)
            # A ticket that the worker no longer extends would expire in this time.
            end = max(end, time.monotonic() + TIMEOUT_S + 3)
            seconds = LONG_JOB_S + PATIENCE_S
            wait_until("time passes", seconds, lambda: pages_answer() and time.monotonic() > end, 1)
        finish("first", 1)
        finish("second", 1)
        children = shop.runs("third")
        expect("the third job has started once", len(children) == 1)
        worker.kill()

        def has_child() -> bool:
            return any(pid in children and state[0] != "Z" for pid, _, state in processes())

        wait("the child ends with its supervisor", lambda: not has_child())
    with shop.worker() as worker:
        wait("the job of the killed worker starts again", lambda: len(shop.runs("third")) > 1)
        finish("third", 2)
        expect("the worker exits with 0 after SIGTERM", stop(worker) == 0)


def stop(process: subprocess.Popen[bytes]) -> int | None:
    process.terminate()
    wait("the process ends after SIGTERM", lambda: process.poll() is not None)
    return process.returncode


def check_built_gem(shop: Shop) -> None:
    (shop.files / "Gemfile").write_text(f'{GEMFILE}gem "waxwing-client"\n')
    printed = shop.run("""
        gem build -C /tmp/waxwing/clients/ruby waxwing-client.gemspec --output /tmp/built.gem
        gem install --local --no-document /tmp/built.gem
        bundle install --local
        bin/rails generate waxwing:install
        bin/rails runner 'load "transaction.rb"; puts $LOADED_FEATURES.grep(/waxwing_adapter/)'""")
    expect(f"Rails loads the installed gem: {printed}", "/gems/waxwing-client-" in printed)


def check_redis_adapter(shop: Shop, node: Node) -> None:
    with (shop.files / "Gemfile").open("a") as file:
        file.write('gem "redis"\n')
    cable = blocks("ssl_params").replace("production", "development")
    (shop.files / "config/cable.yml").write_text(cable)
    shutil.copy(node.folder / "ca.pem", shop.files / "config")
    shop.variables |= {"WAXWING_REDIS_URL": f"rediss://{node.redis}", "WAXWING_KEY": node.key}
    shop.run("bundle install --local")
    shop.test("bin/rails runner redis_test.rb")


@contextmanager
def nodes_with_jobs(
    program: Path, folder: Path, database: Postgres, url: str = ""
) -> Iterator[tuple[list[Node], str]]:
    """Migrates the database, and starts nodes for the folder's waxwing.app.toml."""
    app_file = (folder / "waxwing.app.toml").read_text().replace("${APP_URL}", url)
    run(program, "database", "migrate", "--database", database.url, cwd=folder)
    write_private(url_file := folder / "database-url", database.url)
    with app_nodes(program, app_file, "--database-url-file", url_file) as started:
        yield started


def check_application(program: Path, shop: Shop) -> None:
    create(program, shop)
    with nodes_with_jobs(program, shop.files, shop.database, shop.url) as (nodes, app):
        shop.variables["WAXWING_APP"] = app
        shop.run("bin/rails db:schema:load")
        with shop.puma():
            check_pushed_jobs(shop)
            with shop.worker():
                check_worker(shop)
                check_pages(shop, nodes)
        check_long_jobs(shop, nodes)
        check_built_gem(shop)
        check_redis_adapter(shop, nodes[0])


def recipe(program: Path) -> None:
    if not shutil.which("chromium"):
        raise NotRun("needs Chromium")
    debian13.install()
    with tempfile.TemporaryDirectory() as folder, temporary_postgres(fsync="off") as database:
        check_application(program, Shop(Path(folder), database))


def own_rails(program: Path) -> None:
    if subprocess.run("ruby -r logger -r rails -e ''", shell=True, capture_output=True).returncode:
        raise NotRun("needs Rails")
    with tempfile.TemporaryDirectory() as name, temporary_postgres(fsync="off") as database:
        folder = Path(name)
        (folder / "waxwing.app.toml").write_text('[[app]]\nname = "shop"\npull_jobs = true\n')
        with nodes_with_jobs(program, folder, database) as (_, app):
            command = ["ruby", "-I", str(GEM / "lib"), str(HERE / "rails_recipe/one_file.rb")]
            variables = {"DATABASE_URL": database.url, "WAXWING_APP": app}
            print(run_script(shlex.join(command), folder, variables).splitlines()[-1])


if __name__ == "__main__":
    sys.exit(main({"recipe": recipe, "own-rails": own_rails}, __doc__))
