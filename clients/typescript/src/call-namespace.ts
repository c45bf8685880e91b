// The current tenant: the namespace of the job, handler call, live part or event that runs.
import { WaxwingError } from './errors.js';
import { warnOnce } from './options.js';
import { runtime } from './runtime.js';

const current = runtime.createStorage?.<{ tenant?: string; isJob: boolean }>();
let isFollowed = false;

/**
 * Lets all calls without a `namespace` use that of the running job, route, live part or topic with
 * state. Call it once, at the start of each process. Without it, most calls use the app's default.
 */
export function followTenant(): void {
  if (!current) throw new WaxwingError('invalid', 'followTenant() needs Node.js', 'pass namespace to each call');
  isFollowed = true;
}

export const callNamespace = () => current?.getStore()?.tenant;

/** The namespace of a call that names none. */
export function followedTenant(): string | undefined {
  const tenant = callNamespace();
  if (!tenant || isFollowed) return tenant;
  const text = "a call without a namespace uses the app's default, although it runs for a tenant";
  warnOnce(`${text}; call followTenant() at the start, or pass namespace`);
  return undefined;
}

/** Calls for jobs and batches use the namespace of a running job even without `followTenant`. */
export const jobNamespace = () => (current?.getStore()?.isJob ? callNamespace() : undefined);

export function inNamespace<Result>(namespace: string | undefined, run: () => Result, isJob = false): Result {
  const tenant = namespace === 'default' && !isFollowed ? undefined : namespace;
  // The first use of a storage slows all promises, which an app without tenants does not need.
  return !current || !(tenant ?? callNamespace()) ? run() : current.run({ tenant, isJob }, run);
}
