// Runs a worker's jobs in child processes. Each child leads a process group, which ends with it.
// Invariant: the end of a child uses an attempt only of a job that ran alone or exceeded its timeout.
// The other jobs keep their tickets, and each starts again in a child of its own.
import { spawn, spawnSync, type ChildProcess } from 'node:child_process';
import { availableParallelism } from 'node:os';
import { createInterface } from 'node:readline';
import type { Duplex } from 'node:stream';
import { setTimeout as sleep } from 'node:timers/promises';
import type { StopCode } from '../attempt.js';
import { WaxwingError } from '../errors.js';
import { reasonOf, toJson } from '../input.js';
import type { JobAnswer, JobCall } from '../jobs.js';
import { parseJson } from '../json.js';
import type { WorkSettings } from '../work.js';
import { CHILD_VARIABLE, WATCHDOG_FD, type Answers, type Order, type Report } from './child.js';

interface Task {
  call: JobCall;
  isAlone: boolean;
  started: number;
  /** Its answer replaces that of the function. */
  stop?: { at: number; answer: JobAnswer };
  resolve(answer: JobAnswer & { crashed?: boolean }): void;
}

/** The time for a function to end after its signal, and for a child to exit. */
export const CLEAN_UP_MS = 2000;
export const HAND_BACK = { status: 'later', after: 0 } as const;
const PROCESSES_DEFAULT_MAX = 4;
/** A child that is silent for this time has a blocked event loop. */
const BLOCKED_MS = 1000;
/** A child beyond `processes` ends after this time without a job. */
const IDLE_MS = 10_000;
const START_MS = 120_000;
const FAILED_STARTS_MAX = 5;
const IS_WINDOWS = process.platform === 'win32';

export const timeoutText = (seconds: number) => `the job has run longer than the worker's timeout of ${seconds} s`;

class Child {
  readonly process: ChildProcess;
  readonly watchdog?: Duplex;
  readonly tasks = new Map<number, Task>();
  /** As JSON. */
  readonly orders: string[] = [];
  nextNumber = 0;
  /** The jobs below this number have started, or were recalled. */
  recalled = 0;
  question?: 'recall' | 'size';
  isReady = false;
  isKilled = false;
  lastReport = performance.now();
  lastBusy = this.lastReport;
  lastBlocked = -Infinity;
  /** The child takes no more jobs, and is killed at this time. */
  end?: { at: number; reason: string };
  isDismissed = false;
  wasRetired = false;

  constructor() {
    // In its cluster mode, PM2 starts a wrapper that no child can run, and reads only `process.stdout`.
    const [main, ...rest] = process.argv.slice(1);
    const script = /[\\/]ProcessContainer\.js$/.test(main ?? '') ? process.env['pm_exec_path'] : undefined;
    const output = script ? 'pipe' : 'inherit';
    const command = script ? [script, ...rest] : process.argv.slice(1);
    this.process = spawn(process.execPath, [...process.execArgv, ...command], {
      detached: !IS_WINDOWS,
      env: { ...process.env, [CHILD_VARIABLE]: '1' },
      stdio: ['ignore', output, output, 'ipc', 'pipe'],
    });
    for (const name of ['stdout', 'stderr'] as const) this.process[name]?.on('data', (it: Buffer) => process[name].write(it));
    // Without free descriptors there is no `stdio`, and the event `error` follows.
    this.watchdog = this.process.stdio?.[WATCHDOG_FD] as Duplex | undefined;
  }

  accepts(task: Task, now: number): boolean {
    if (!this.isReady || this.end || this.question === 'recall' || now - this.lastReport > BLOCKED_MS) return false;
    const [other] = this.tasks.values();
    return !other || !(task.isAlone || other.isAlone);
  }

  add(task: Task, now: number): void {
    try {
      this.orders.push(toJson({ number: this.nextNumber, call: task.call } satisfies Order));
    } catch (error) {
      return task.resolve({ status: 'error', error: reasonOf(error) });
    }
    task.started = this.lastBusy = now;
    this.tasks.set(this.nextNumber++, task);
  }

  ask(question: 'recall' | 'size'): void {
    if (this.question) return;
    this.question = question;
    this.watchdog?.write(`${question === 'recall' ? this.nextNumber : 0}\n`);
  }

  /** A failure means that the child has died, which its own event reports. */
  send(message: string): void {
    this.process.send(message, () => {});
  }

  retire(at: number, reason: string): void {
    if (!this.end) console.warn(`waxwing: the worker replaces its process ${this.process.pid}, which ${reason}`);
    if (!this.end || at < this.end.at) this.end = { at, reason };
    this.wasRetired = true;
  }

  /** Lets the code after `supervise` run. */
  dismiss(now: number): void {
    if (this.isDismissed) return;
    this.isDismissed = true;
    this.end = { at: now + CLEAN_UP_MS, reason: 'was idle' };
    this.send('end');
  }

  kill(): void {
    const { pid, exitCode } = this.process;
    if (this.isKilled || !pid) return;
    this.isKilled = true;
    try {
      if (!IS_WINDOWS) process.kill(-pid, 'SIGKILL');
      else if (exitCode === null) spawnSync('taskkill', ['/pid', `${pid}`, '/t', '/f']);
    } catch {
      // The group is empty.
    }
  }
}

export class Supervisor {
  /** Whether a child has ever started. */
  isReady = false;
  /** Why the worker must stop. */
  failure?: WaxwingError;
  private readonly children = new Set<Child>();
  private readonly processes: number;
  private readonly waiting: Task[] = [];
  private failedStarts = 0;
  private isScheduled = false;
  private isClosed = false;

  constructor(private readonly settings: WorkSettings) {
    this.processes = settings.processes ?? Math.min(availableParallelism(), PROCESSES_DEFAULT_MAX, settings.concurrency);
  }

  /** Resolves when no process runs the job any more. */
  run(call: JobCall, isAlone = false): Promise<JobAnswer> {
    this.schedule();
    return new Promise((resolve) => this.waiting.push({ call, isAlone, started: 0, resolve }));
  }

  stop(call: JobCall, code: StopCode, text: string): void {
    const at = this.waiting.findIndex((task) => task.call === call);
    if (at >= 0) return this.waiting.splice(at, 1)[0]!.resolve(HAND_BACK);
    for (const child of this.children) {
      for (const [number, task] of child.tasks) {
        if (task.call !== call || task.stop) continue;
        task.stop = { at: performance.now(), answer: code === 'timeout' ? { status: 'error', error: text } : HAND_BACK };
        child.send(toJson([{ number, code, text } satisfies Order]));
      }
    }
  }

  tick(): void {
    const now = performance.now();
    for (const child of this.children) {
      if (child.isReady) this.watch(child, now);
      else if (now - child.lastReport > START_MS) child.retire(now, `has taken more than ${START_MS / 1000} s`);
      if (child.end && now >= child.end.at) child.kill();
    }
    const unplaced = this.dispatch();
    const active = [...this.children].filter((it) => !it.end);
    const starting = active.filter((it) => !it.isReady).length;
    const needsMore = starting < Math.min(unplaced, this.processes) && active.length < this.settings.concurrency;
    if (active.length < this.processes || needsMore) return this.addChild();
    if (active.length > this.processes) active.find((it) => it.isReady && now - it.lastBusy > IDLE_MS)?.dismiss(now);
  }

  async close(): Promise<void> {
    this.isClosed = true;
    const now = performance.now();
    for (const child of this.children) {
      if (child.isReady && child.tasks.size === 0) child.dismiss(now);
      else child.kill();
    }
    while (this.children.size > 0 && performance.now() < now + CLEAN_UP_MS) await sleep(10);
    for (const child of this.children) child.kill();
  }

  private watch(child: Child, now: number): void {
    const { timeout = 0, grace, memoryMax } = this.settings;
    const tasks = [...child.tasks.values()];
    const isBlocked = now - child.lastReport > BLOCKED_MS;
    if (isBlocked) child.lastBlocked = now;
    if (isBlocked && child.recalled < child.nextNumber) child.ask('recall');
    else if (memoryMax) child.ask('size');
    if (tasks.length === 0) {
      if (now - child.lastReport > IDLE_MS) child.retire(now, 'is blocked without a job');
      return child.end && child.dismiss(now);
    }
    child.lastBusy = now;

    const deadline = (task: Task) => task.started + (timeout || Infinity) * 1000;
    for (const task of tasks) {
      if (task.stop || now < deadline(task)) continue;
      // A job may be late only because its neighbour blocks the event loop.
      const hadItsTurn = child.lastReport > Math.max(deadline(task), child.lastBlocked + CLEAN_UP_MS);
      if (!(hadItsTurn || task.isAlone || (isBlocked && tasks.length === 1))) continue;
      console.error(`waxwing: ${nameOf(task)}: ${timeoutText(timeout)}`);
      this.stop(task.call, 'timeout', timeoutText(timeout));
    }
    const isOverdue = (task: Task) => now - (task.stop?.at ?? (isBlocked ? deadline(task) : now)) > CLEAN_UP_MS;
    const hung = tasks.filter(isOverdue);
    const isLost = hung.length === tasks.length;
    const stopped = Math.min(...hung.map((it) => it.stop?.at ?? Infinity));
    if (!isLost && stopped === Infinity) return;
    // The healthy jobs may finish, unless a blocked event loop keeps them from it.
    const isFrozen = isBlocked && now - Math.max(stopped + CLEAN_UP_MS, child.lastReport) > grace * 1000;
    child.retire(isLost || isFrozen ? now : Infinity, `does not end ${hung.map(nameOf).join(', ')}`);
  }

  private schedule(): void {
    if (!this.isScheduled) queueMicrotask(() => this.dispatch());
    this.isScheduled = true;
  }

  /** Gives each waiting job to the child with the fewest jobs. Returns how many have found no child. */
  private dispatch(): number {
    this.isScheduled = false;
    const now = performance.now();
    const running = new Set<string>();
    for (const child of this.children) for (const { call } of child.tasks.values()) running.add(call.id);
    let repeats = 0;
    for (const task of this.waiting.splice(0)) {
      // An attempt whose ticket has expired must end first.
      if (running.has(task.call.id)) {
        repeats += 1;
        this.waiting.push(task);
        continue;
      }
      running.add(task.call.id);
      let [best, left]: [Child | undefined, number] = [undefined, task.isAlone ? Infinity : this.processes];
      // Further children stay idle, so that they can end.
      for (const child of this.children) {
        if (child.accepts(task, now) && left-- > 0 && (!best || child.tasks.size < best.tasks.size)) best = child;
      }
      if (best) best.add(task, now);
      else this.waiting.push(task);
    }
    for (const child of this.children) if (child.orders.length > 0) child.send(`[${child.orders.splice(0).join()}]`);
    return this.waiting.length - repeats;
  }

  private addChild(): void {
    if (this.failure) return;
    let child: Child;
    try {
      child = new Child();
    } catch (error) {
      return this.onFailedStart(`has failed with ${String(error)}`);
    }
    this.children.add(child);
    child.process.on('message', (report: Partial<Report> | null) => {
      // Tools such as `node --watch` send messages of their own.
      if (report?.waxwingAnswers) this.onReport(child, report as Report);
    });
    child.process.on('error', (error) => this.onExit(child, `has failed with ${error.message}`));
    child.process.on('exit', (code, signal) => {
      const reason = (child.isKilled && child.end?.reason) || `has ended with ${signal ?? `exit code ${code}`}`;
      child.end = { at: 0, reason };
      child.kill();
      // The last answers may still be in the channel.
      setImmediate(() => setImmediate(() => this.onExit(child, reason)));
    });
    if (!child.watchdog) return;
    const lines = createInterface({ input: child.watchdog.on('error', () => {}) });
    lines.on('error', () => {}).on('line', (line) => this.onWatchdog(child, line));
  }

  private onReport(child: Child, { waxwingAnswers, firstUnstarted }: Report): void {
    child.lastReport = performance.now();
    if (!child.isReady) child.ask('size');
    // The time behind other jobs is not part of a job's timeout.
    for (let number = firstUnstarted; number < child.nextNumber; number += 1) {
      const task = child.tasks.get(number);
      if (task) task.started = child.lastReport;
    }
    for (const [number, answer] of parseJson(waxwingAnswers) as Answers) {
      const task = child.tasks.get(number);
      child.tasks.delete(number);
      task?.resolve(task.stop?.answer ?? answer);
    }
    if (this.waiting.length > 0) this.schedule();
  }

  private onWatchdog(child: Child, line: string): void {
    const [firstUnstarted, bytes] = line.split(' ').map(Number) as [number, number];
    const [now, size, { memoryMax = Infinity, grace }] = [performance.now(), Math.round(bytes / 2 ** 20), this.settings];
    if (child.question === 'recall') this.recall(child, firstUnstarted);
    child.question = undefined;
    if (size > memoryMax) {
      const mayFinish = child.isReady && size < 2 * memoryMax;
      child.retire(mayFinish ? now + grace * 1000 : now, `has used ${size} MiB, more than memoryMax`);
    } else if (!child.isReady) {
      [child.isReady, child.lastBusy, this.isReady, this.failedStarts] = [true, now, true, 0];
    }
  }

  private recall(child: Child, firstUnstarted: number): void {
    child.recalled = child.nextNumber;
    for (const [number, task] of child.tasks) {
      if (number < firstUnstarted) continue;
      child.tasks.delete(number);
      if (task.stop) task.resolve(HAND_BACK);
      else this.waiting.push(task);
    }
    // Jobs of the kind that has started last would probably block the next child too.
    const kind = child.tasks.get(firstUnstarted - 1)?.call.kind;
    for (const task of this.waiting) task.isAlone ||= task.call.kind === kind;
    this.waiting.sort((a, b) => Number(a.call.kind === kind) - Number(b.call.kind === kind));
  }

  private onExit(child: Child, reason: string): void {
    child.watchdog?.destroy();
    if (!this.children.delete(child) || this.isClosed || child.isDismissed) return;
    if (!child.isReady) return this.onFailedStart(reason);
    const tasks = [...child.tasks.values()];
    child.tasks.clear();
    console.error(`waxwing: the process ${child.process.pid} ${reason}; its jobs: ${tasks.map(nameOf).join(', ') || 'none'}`);
    for (const task of tasks) {
      if (task.stop) task.resolve(task.stop.answer);
      // A job that the supervisor has killed may be the last neighbour of the job that caused it.
      else if (task.isAlone || (tasks.length === 1 && !child.wasRetired)) {
        task.resolve({ status: 'error', error: `the job's process ${reason}`, crashed: true });
      } else this.waiting.push({ ...task, isAlone: true });
    }
  }

  private onFailedStart(reason: string): void {
    const hint = 'see its output above; the main file must reach supervise() each time that it runs';
    const error = new WaxwingError('invalid', `a child process can't start: it ${reason}`, hint);
    if (!this.isReady || ++this.failedStarts >= FAILED_STARTS_MAX) this.failure ??= error;
    else console.error(`waxwing: ${error.message}`);
  }
}

function nameOf({ call }: Task): string {
  return `${call.id} (${call.kind})`;
}
