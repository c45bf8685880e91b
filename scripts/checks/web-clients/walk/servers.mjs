// The servers of a walk: the nodes and PostgreSQL of `waxwing dev`, and the starter's `./serve`.
import assert from "node:assert/strict";
import { appendFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { HOST, PORTS_PER_NODE, until } from "../../nodes.mjs";
import { signal, start } from "../project.mjs";

// As in production, although the address is localhost. Sign-ups need no slow hash.
const DJANGO_SETTINGS = `from config.settings import *
DEBUG, WHITENOISE_USE_FINDERS, DATABASES["default"]["CONN_MAX_AGE"] = False, True, 600
MIDDLEWARE.insert(2, "whitenoise.middleware.WhiteNoiseMiddleware")
LOGGING = {"version": 1, "handlers": {"all": {"class": "logging.StreamHandler"}}, "root": {"handlers": ["all"]}}
PASSWORD_HASHERS = ["django.contrib.auth.hashers.MD5PasswordHasher"]
`;
// `waxwing dev` ends with its backend, so this stand-in prints the backend's variables, and waits.
const STAND_IN = 'echo "variables: $DATABASE_URL $WAXWING_APP"; exec tail -f /dev/null';

const answers = url => fetch(url).then(answer => answer.ok, () => false);

/** @typedef {"backend" | 1 | 2 | 3} Server */

export class Servers {
  /** @param {import("../project.mjs").Project} project */
  constructor(project) {
    this.project = project;
  }

  async start() {
    const { program, folder, base, port, url } = this.project;
    this.dev = start([program, "dev", "--base-port", `${base}`, "--database", "--", "sh", "-c", STAND_IN], folder);
    const [, DATABASE_URL, WAXWING_APP] = await this.#printed(/^variables: (\S+) (\S+)\n/m);
    writeFileSync(join(dirname(folder), "walk_settings.py"), DJANGO_SETTINGS);
    const django = { PYTHONPATH: dirname(folder), DJANGO_SETTINGS_MODULE: "walk_settings" };
    this.variables = { ...django, DATABASE_URL, WAXWING_APP, APP_URL: url, PORT: `${port}`, SECRET_KEY: "walk" };
    await this.begin(["backend"]);
  }

  /**
   * Ends these servers at the same time.
   * @param {Server[]} servers
   */
  async end(servers, name) {
    await Promise.all(servers.map(async server => {
      if (server === "backend") {
        // Gunicorn passes SIGTERM on to its workers.
        if (name === "SIGKILL") signal(this.backend.child.pid, name);
        else this.backend.child.kill(name);
        await this.backend.closed;
        return appendFileSync(`${this.project.folder}.log`, this.backend.output);
      }
      const letter = "abc"[server - 1];
      const pids = this.dev.output.matchAll(new RegExp(`^(?:${server} +${letter} +|node ${letter} starts again \\(PID )(\\d+)`, "gm"));
      const pid = Number([...pids].at(-1)[1]);
      process.kill(pid, name);
      await until(`node ${server} has ended`, () => !signal(pid, 0), 90);
    }));
  }

  /**
   * Starts these servers, and waits until they are ready.
   * @param {Server[]} servers
   */
  async begin(servers) {
    const { folder, base, port } = this.project;
    await Promise.all(servers.map(server => {
      if (server === "backend") this.backend = start(["./serve"], folder, this.variables);
      else this.dev.child.stdin.write(`restart ${server}\n`);
      const path = server === "backend" ? `${port}/healthz` : `${base + (server - 1) * PORTS_PER_NODE + 2}/readyz`;
      return until(`${server} is ready`, () => {
        for (const it of [this.dev, this.backend]) assert.ok(!it.hasEnded, it.output);
        return answers(`http://${HOST}:${path}`);
      }, 90);
    }));
  }

  async stop() {
    if (this.backend) await this.end(["backend"], "SIGKILL");
    signal(this.dev.child.pid, "SIGINT");
    await this.dev.closed;
    appendFileSync(`${this.project.folder}.log`, this.dev.output);
  }

  #printed(pattern) {
    return until(`waxwing dev prints ${pattern}`, () => {
      assert.ok(!this.dev.hasEnded, this.dev.output);
      return pattern.exec(this.dev.output);
    }, 120);
  }
}
