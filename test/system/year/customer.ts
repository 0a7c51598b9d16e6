/** A tenant with all that it keeps. */
import { Access } from './access.ts';
import { Keys } from './keys.ts';
import { Objects } from './objects.ts';
import type { Holdings, Tenant } from './tenant.ts';
import { Volume } from './volume.ts';

export type Customer = Awaited<ReturnType<typeof startCustomer>>;

export async function startCustomer(tenant: Tenant) {
  await tenant.join();
  const keys = new Keys(tenant);
  const parts = {
    keys,
    access: new Access(tenant, keys),
    objects: new Objects(tenant, keys),
    volume: new Volume(tenant, keys),
  };
  const holdings: readonly Holdings[] = Object.values(parts);
  for (const each of holdings) await each.create();
  return { tenant, holdings, ...parts };
}
