// Three nodes behind haproxy, on loopback.
import { spawn } from "node:child_process";
import { openSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { FRONTS, HOST, PORTS_PER_NODE, startNodes, until } from "../nodes.mjs";

const CONFIG = new URL("../../deploy/haproxy.cfg", import.meta.url);
const NAMES = ["a", "b", "c"];

const answers = url => fetch(url, { signal: AbortSignal.timeout(2000) }).then(it => it.ok, () => false);

export class Cluster {
  // The number of ports that the nodes and haproxy need.
  static PORTS = (NAMES.length + 1) * PORTS_PER_NODE;

  // `ports` is the first of them. `web` of the result is the address of haproxy for browsers.
  static async start(program, folder, ports, flags = []) {
    const cluster = new Cluster();
    cluster.nodes = await startNodes({ program, folder, ports, names: NAMES, flagsOf: () => ["--development", ...flags] });
    try {
      cluster.startBalancer(ports + NAMES.length * PORTS_PER_NODE, folder);
      await until("haproxy uses the nodes", () => answers(`http://${cluster.web}/readyz`));
    } catch (error) {
      await cluster.stop();
      throw error;
    }
    return cluster;
  }

  // The configuration for users. Only the addresses differ.
  startBalancer(ports, folder) {
    const config = readFileSync(CONFIG, "utf8")
      .replace(/bind :740(\d)/g, (_, at) => `bind ${HOST}:${ports + Number(at)}`)
      .replace(/192\.0\.2\.(\d):740(\d)/g, (_, node, at) => this.nodes[node - 1][FRONTS[at]]);
    const file = join(folder, "haproxy.cfg");
    writeFileSync(file, config);
    this.balancerLog = join(folder, "haproxy.log");
    const log = openSync(this.balancerLog, "a");
    this.web = `${HOST}:${ports + FRONTS.indexOf("web")}`;
    this.balancer = spawn("haproxy", ["-db", "-f", file], { stdio: ["ignore", log, log] });
    this.balancer.on("error", () => {});
  }

  async restart(node) {
    await node.start();
    const changes = () => readFileSync(this.balancerLog, "utf8").match(new RegExp(`Server http/${node.name} is (UP|DOWN)`, "g"));
    await until("haproxy uses the node", () => !changes()?.at(-1).endsWith("DOWN"));
  }

  async stop() {
    this.balancer?.kill("SIGKILL");
    await Promise.all(this.nodes.map(node => node.kill()));
  }
}
