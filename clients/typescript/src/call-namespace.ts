// The current tenant: the namespace of the job, handler call, live part or event that runs.
//
// Invariant: the package sets the tenant around each function of the application that it calls
// from a timer or a socket, because those keep the tenant of the code that has created them.
import { WaxwingError } from './errors.js';
import { runtime, type Storage } from './runtime.js';

interface Tenants {
  storage?: Storage<{ tenant?: string; isJob: boolean }>;
  /** Without a storage: the number of calls that run for another namespace than `default`. */
  untracked: number;
}

/** A registered symbol, because a program can load both builds of the package. */
const TENANTS = Symbol.for('waxwing.tenants');
const tenants = ((globalThis as { [TENANTS]?: Tenants })[TENANTS] ??= {
  storage: runtime.createStorage(),
  untracked: 0,
});

/** Does nothing. Calls without a `namespace` always use the current tenant. */
export function followTenant(): void {}

/** The namespace of a call that names none. Throws if the platform can't tell. */
export function callNamespace(): string | undefined {
  if (tenants.untracked === 0) return tenants.storage?.getStore()?.tenant;
  const text = "a tenant's call is running, and this platform has no AsyncLocalStorage to follow it";
  throw new WaxwingError('invalid', text, 'pass namespace, or set the flag nodejs_compat of Cloudflare Workers');
}

/** The namespace of the running job. `default` is `undefined`, which leaves it to the key. */
export function jobNamespace(): string | undefined {
  const { tenant, isJob } = tenants.storage?.getStore() ?? {};
  return isJob && tenant !== 'default' ? tenant : undefined;
}

/** Runs a function for a tenant, or with `undefined` for none. */
export function inNamespace<Result>(tenant: string | undefined, run: () => Result, isJob = false): Result {
  if (tenants.storage) return tenants.storage.run({ tenant, isJob }, run);
  if (!tenant || tenant === 'default') return run();
  const end = () => void (tenants.untracked -= 1);
  let result: Result | undefined;
  tenants.untracked += 1;
  try {
    return (result = run());
  } finally {
    if (result instanceof Promise) result.then(end, end);
    else end();
  }
}
