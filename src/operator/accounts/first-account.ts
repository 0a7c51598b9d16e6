/**
 * Creates the first account of a new data folder, with a root access key in files that AWS clients read. The
 * secret exists only in the engine's reply and in the credentials file. If the server stops before it writes
 * that file, the next start creates another key. Files that the user removes are not created again.
 */

import { rename } from 'node:fs/promises';
import { join } from 'node:path';
import { readFileIfExists, replaceFileDurably } from '@lockholm/base/files/durable-file';
import { FIRST_ACCOUNT, type Region, rootArn } from '@lockholm/base/ids';
import type { Log } from '@lockholm/base/log';
import type { Engine } from '@lockholm/keys/engine/protocol/messages';
import { accessKeyTable, type NewAccessKey, newRootAccessKey } from '@lockholm/platform/auth/access-keys';
import { accountTable, newAccount } from '@lockholm/platform/auth/accounts';
import { ignoreConflict } from '@lockholm/platform/database/conflict';
import type { Rows, RowsChange, Stored } from '@lockholm/platform/database/rows-contract';
import { hasRows } from '@lockholm/platform/database/scan-all';
import { joinChanges, settingTable } from '@lockholm/platform/database/table';
import { getRules } from '@lockholm/platform/service/custodians/rules';
import { commitWithEvent, type EventParts, encodeServerEvent } from '@lockholm/platform/service/server-event';
import { credentialsSection } from './aws-files.ts';
import { keepClientConfig, writeClientConfig } from './client-config.ts';

export interface FirstStartParts {
  readonly rows: Rows;
  readonly engine: Engine;
  readonly events: EventParts;
  readonly data: string;
  /** The URL for clients on this machine. */
  readonly endpoint: string;
  /** The default Region of clients. */
  readonly region: Region;
  /** The file of the certificate authority that clients must trust, if the server has created its own. */
  readonly caBundle?: string | undefined;
  readonly log: Log;
}

interface FirstKey {
  readonly accessKeyId: string;
  /** Whether the files were written. From then on they belong to the user. */
  readonly written: boolean;
}
const firstKeyTable = settingTable.as<FirstKey>();

const ACCOUNT_NAME = 'default';
const ROW_ID = 'first-access-key';

/**
 * Creates the first account if needed, and updates the files for AWS clients. Call it once the server
 * listens.
 */
export async function prepareClients(parts: FirstStartParts): Promise<void> {
  const { rows, data } = parts;
  const first = await rows.get(firstKeyTable, ROW_ID);
  // Create no key on a server with multi-party approval (`getRules`). There, removing or rolling back this
  // row must not yield a new root access key.
  if (first?.value.written || (await getRules(rows)) !== undefined) return keepClientConfig(parts);
  if (first === undefined) await createFirstAccount(parts);
  else if (!(await holdsKey(data, first.value.accessKeyId))) await replaceFirstKey(parts, first);
  await writeClientConfig(parts);
  await markWritten(rows);
}

/**
 * Creates the first account of a high-availability cluster. It has no access key, because a node's disk must
 * not store one.
 */
export async function ensureFirstAccount(rows: Rows, events: EventParts): Promise<void> {
  if ((await hasRows(rows, accountTable, FIRST_ACCOUNT)) || (await getRules(rows)) !== undefined) return;
  const created = events.clock.now();
  const change = accountTable.insert(FIRST_ACCOUNT, { id: FIRST_ACCOUNT, name: ACCOUNT_NAME, created });
  const event = encodeServerEvent(events, 'CreateAccount', { accountId: FIRST_ACCOUNT }, [
    rootArn(FIRST_ACCOUNT),
  ]);
  // A conflict means that another node has just created it.
  await commitWithEvent(events, event, () => rows.commit({ ...change, event })).catch(ignoreConflict);
}

const credentialsPath = (data: string): string => join(data, 'credentials');

async function createFirstAccount(parts: FirstStartParts): Promise<void> {
  const { accessKey, change } = await newAccount(
    parts.engine,
    parts.events.clock,
    FIRST_ACCOUNT,
    ACCOUNT_NAME,
  );
  await commit(parts, 'CreateAccount', accessKey, undefined, change);
}

/** Replaces a key whose secret was lost before it was written. */
async function replaceFirstKey(parts: FirstStartParts, first: Stored<FirstKey>): Promise<void> {
  const { rows, engine, events } = parts;
  const accessKey = await newRootAccessKey(engine, events.clock, FIRST_ACCOUNT);
  const lost = await rows.get(accessKeyTable, first.value.accessKeyId);
  const deactivation = lost ? accessKeyTable.update(lost, { ...lost.value, status: 'Inactive' }) : {};
  await commit(parts, 'CreateAccessKey', accessKey, first, joinChanges(accessKey.change, deactivation));
}

async function commit(
  { rows, events, data, log }: FirstStartParts,
  name: 'CreateAccount' | 'CreateAccessKey',
  accessKey: NewAccessKey,
  previous: Stored<FirstKey> | undefined,
  change: RowsChange,
): Promise<void> {
  const { accessKeyId, secret } = accessKey;
  const facts = { accountId: FIRST_ACCOUNT, accessKeyId };
  const marker = firstKeyTable.upsert(ROW_ID, previous, { accessKeyId, written: false });
  await setAside(data, log);
  await commitWithEvent(events, encodeServerEvent(events, name, facts, [rootArn(FIRST_ACCOUNT)]), (event) =>
    rows.commit({ ...joinChanges(change, marker), event }),
  );
  const section = credentialsSection('default', { accessKeyId, secretAccessKey: secret });
  await replaceFileDurably(credentialsPath(data), section, 0o600);
  log.debug('made a root access key', { account: FIRST_ACCOUNT, accessKeyId, file: credentialsPath(data) });
}

/** Renames an existing credentials file, so that it is not overwritten. */
async function setAside(data: string, log: Log): Promise<void> {
  const path = credentialsPath(data);
  if ((await readFileIfExists(path)) === undefined) return;
  const kept = `${path}.${Date.now()}.old`;
  await rename(path, kept);
  log.warn('a credentials file was there before the first access key: it is kept', { file: kept });
}

/**
 * Whether the credentials file has this access key. The file is written atomically, so it then has the secret
 * too.
 */
async function holdsKey(data: string, accessKeyId: string): Promise<boolean> {
  const text = await readFileIfExists(credentialsPath(data));
  return text?.split('\n').includes(`aws_access_key_id = ${accessKeyId}`) ?? false;
}

async function markWritten(rows: Rows): Promise<void> {
  const first = await rows.get(firstKeyTable, ROW_ID);
  if (first === undefined) throw new Error('the row of the first access key is gone');
  const value: FirstKey = { ...first.value, written: true };
  await rows.commit(firstKeyTable.update(first, value));
}
