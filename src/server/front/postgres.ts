/** What differs in a front that is one node of several: docs/operate/several-nodes.md. */
import { readFileSync } from 'node:fs';
import { messageOf, validationError } from '../../core/errors.ts';
import { StoreError } from '../../platform/database/contract.ts';
import { parsePostgresUrl } from '../../platform/database/postgres/address.ts';
import type { PostgresStore } from '../../platform/database/postgres/store.ts';
import type { OperatorOperation } from '../../platform/service/operator/operation.ts';
import type { Settings } from '../settings/settings.ts';

/** Rejects with StoreError. The driver is imported lazily, so that a server on SQLite does not load it. */
export async function connectToPostgres(url: string, passwordFile: string | null): Promise<PostgresStore> {
  const { openPostgresStore } = await import('../../platform/database/postgres/store.ts');
  const address = parsePostgresUrl(url);
  const password =
    passwordFile === null ? address.password : () => readFileSync(passwordFile, 'utf8').replace(/\r?\n$/, '');
  try {
    password();
    return await openPostgresStore({ ...address, password });
  } catch (error) {
    if (error instanceof StoreError) throw error;
    throw new StoreError('unavailable', `a file for the database cannot be read: ${messageOf(error)}`);
  }
}

/** Returns, by name, the services that would keep data on a node's disk, with the condition under which they are refused. */
export function refusedServices({
  store,
  objects,
  hsmHost,
  hsmHosts,
}: Settings): ReadonlyMap<string, string> {
  const refused = new Map<string, string>();
  if (store === null) return refused;
  if (objects === null) refused.set('s3', 'On nodes without the setting --objects');
  if (hsmHost === null && hsmHosts.length === 0)
    refused.set('cloudhsm', 'On nodes without the setting --hsm-host');
  for (const name of ['ec2', 'ebs']) refused.set(name, 'On several nodes, which have no host for volumes');
  return refused;
}

const REFUSED_OPERATIONS: ReadonlyMap<string, string> = new Map([
  ['CreateBackup', 'Lockholm cannot back up PostgreSQL yet. Use the tools of PostgreSQL.'],
]);

/** Returns the operation, or one that refuses every call if it cannot be done on several nodes. */
export function forSeveralNodes(operation: OperatorOperation): OperatorOperation {
  const reason = REFUSED_OPERATIONS.get(operation.name);
  if (reason === undefined) return operation;
  const refuse = (): never => {
    throw validationError(reason);
  };
  const { approval } = operation;
  return {
    ...operation,
    run: refuse,
    approval: approval === 'none' ? approval : { ...approval, describe: refuse },
  };
}
