// The namespace of the event or job that is running, so that its output stays with its tenant.
import { runtime } from './runtime.js';

const current = runtime.createStorage?.<string | undefined>();

export const callNamespace = () => current?.getStore();

export function inNamespace<Result>(namespace: string | undefined, run: () => Result): Result {
  const tenant = namespace === 'default' ? undefined : namespace;
  // The first use of a storage slows all promises, which an app without tenants does not need.
  return !current || tenant === callNamespace() ? run() : current.run(tenant, run);
}
