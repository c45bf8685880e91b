import { appendFileSync, existsSync, readFileSync } from "node:fs";
import { createServer } from "node:http";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { Routes } from "waxwing-client";

console.log("package:", fileURLToPath(import.meta.resolve("waxwing-client")));
let lock = Promise.resolve();
if (process.env.METRICS_PORT) createServer((_, response) => response.end()).listen(process.env.METRICS_PORT, "127.0.0.1");

export const record = (name, line) => appendFileSync(`${name}.txt`, `${line}\n`);

export const jobs = new Routes()
  .job("default", "mail", () => record("mails", "sent"))
  .job("default", "invoice", () => lock = lock.then(async () => {
    const number = readFileSync("invoices.txt", { encoding: "utf8", flag: "a+" }).split("\n").length;
    await sleep(100);
    record("invoices", number);
  }))
  // Waits for a supplier, and never looks for a request to stop.
  .job("default", "export", async () => {
    record("exports", "began");
    while (!existsSync("delivered")) await sleep(100);
    record("exports", "ended");
  });
