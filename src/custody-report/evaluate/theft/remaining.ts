/**
 * Builds an account's checklist after a reported theft of the server's seal and data. It lists everything
 * through which the attacker can still read new data, each with the steps that fix it. The list is computed
 * from the current database, so an item disappears when it is fixed, and returns if the fix is undone.
 *
 * The order matters. An attacker who can still call the APIs would read the data under new keys too, and a
 * bucket can move to new material only after its key has been rotated.
 */

import type { AccountId } from '@lockholm/base/ids';
import { yieldIfDue } from '@lockholm/base/scheduling/time-slice';
import { shellCommand as sh } from '@lockholm/base/text/printable';
import { clusterTable } from '@lockholm/cloudhsm';
import { bucketName } from '@lockholm/custody-rules/names';
import { MOVE_CREDENTIALS } from '@lockholm/custody-rules/seal-steps';
import { type Disk, listDisks } from '@lockholm/ebs';
import {
  arnOf,
  holdsCredential,
  type KeyRecord,
  keyStoreTable,
  keyTable,
  regionsOf,
  usableMaterialId,
} from '@lockholm/kms';
import {
  canRotateStolenMaterial,
  findExternalPermissions,
  findStolenProxyCredentials,
  ownSignIn,
} from '@lockholm/lockholm-api';
import { accessKeyTable } from '@lockholm/platform/auth/access-keys';
import { scanAll } from '@lockholm/platform/database/scan-all';
import { uploadKeyExposure, uploadTable } from '@lockholm/s3';
import { proxyArn } from '@lockholm/xks';
import type { Stolen, TheftParts } from '../../collect/index.ts';
import {
  bucketKeysOf,
  hsmKeyHistory,
  ignoreUnknownContent,
  type KeyHistory,
  kmsKeyHistory,
  materialsIn,
  s3RootHistory,
  transferredKeys,
} from '../../collect/subjects.ts';
import { type ChecklistItem, securingSteps } from './securing.ts';

/** The account whose checklist is built, with the data about the theft. */
export interface Scope extends TheftParts {
  readonly account: AccountId;
  /** If it is set, only these keys, buckets, volumes and clusters are examined. */
  readonly only?: readonly string[];
}

/** The functions that find each kind of item, in the order of the checklist. */
const finders = [
  credentialsFile,
  credentials,
  permissions,
  keyStores,
  kmsKeys,
  buckets,
  volumes,
  clusters,
  hsmKeys,
];

export async function findRemaining(scope: Scope): Promise<readonly ChecklistItem[]> {
  const items: ChecklistItem[] = [];
  for (const find of finders) for await (const item of find(scope)) items.push(item);
  return items;
}

const isAsked = ({ only }: Scope, name: string): boolean => only?.includes(name) ?? true;

async function* credentialsFile({ rows, machine, account }: Scope): AsyncGenerator<ChecklistItem> {
  const keys = await Array.fromAsync(machine.accessKeysInFolder, (id) => rows.get(accessKeyTable, id));
  if (keys.some((key) => key?.value.account === account && key.value.status === 'Active'))
    yield {
      Kind: 'access-key',
      Name: 'credentials file',
      Why: 'It is in the server’s data folder, so a thief who gets the files can act in the account.',
      Impact: ['Commands and applications that read the file there lose their access.'],
      Steps: MOVE_CREDENTIALS,
    };
}

/** Lists an account that is not secured, and the credentials that securing it deletes. */
async function* credentials(scope: Scope): AsyncGenerator<ChecklistItem> {
  const { rows, stolen, account } = scope;
  if (stolen.isSecured(account)) return;
  const Steps = await securingSteps(scope, account);
  const Impact = [
    'Securing the account deletes its access keys and ends its sessions, so its applications need new credentials.',
  ];
  yield { Kind: 'account', Name: account, Why: 'The thief can act in it.', Impact, Steps };
  // The credentials have the steps of the account, whose item states their impact.
  for (const { id, value } of stolen.accessKeys) {
    if (value.account !== account) continue;
    const how = value.created < stolen.before ? 'The thief has' : 'The thief may have added';
    const what = value.status === 'Active' ? 'key' : 'inactive key';
    yield {
      Kind: 'access-key',
      Name: id,
      Why: `${how} this ${what} of ${value.principal}.`,
      Impact: [],
      Steps,
    };
  }
  for (const { id, value } of await findStolenProxyCredentials(rows, stolen.theft, account)) {
    const Why = `The thief may have this credential of ${proxyArn(value)}.`;
    yield { Kind: 'access-key', Name: id, Why, Impact: [], Steps };
  }
}

/** Lists the permissions for external principals, which the attacker may have added. */
async function* permissions({ rows, stolen, account, machine }: Scope): AsyncGenerator<ChecklistItem> {
  if (stolen.isSecured(account)) return;
  const signIn = machine.signIn && ownSignIn(machine.signIn, account);
  for (const { Name, Why, Steps } of await findExternalPermissions(rows, account, signIn))
    yield {
      Kind: 'permission',
      Name,
      Why: `${Why} If that is not your doing, remove it.`,
      Impact: Steps.length > 0 ? ['Everyone who relies on it loses that access.'] : [],
      Steps,
    };
}

async function* keyStores({ rows, stolen, account }: Scope): AsyncGenerator<ChecklistItem> {
  for await (const { value: store } of scanAll(rows, keyStoreTable, `${account}/`)) {
    if (!holdsCredential(store) || store.credential.since >= stolen.before) continue;
    const quorum = (await rows.get(clusterTable, `${account}/${store.region}/${store.clusterId}`))?.value
      .quorum;
    const approval = quorum
      ? `, which needs the approval of ${quorum.size} HSM administrators: have them ready`
      : '';
    yield {
      Kind: 'key-store',
      Name: store.id,
      Why: 'The thief has the password with which the server logs in to its HSMs.',
      Impact: [`The keys of the key store cannot be used until it is connected again${approval}.`],
      Steps: ['disconnect', 'connect'].map(
        (verb) => sh`lockholm key-store ${verb} ${store.name} --region ${store.region}`,
      ),
    };
  }
}

/**
 * Lists the enabled keys that use stolen material. Other keys encrypt nothing new, and return to the list if
 * they are enabled again.
 */
async function* kmsKeys(scope: Scope): AsyncGenerator<ChecklistItem> {
  const { rows, stolen, account } = scope;
  for await (const { value: key } of scanAll(rows, keyTable, `${account}/`)) {
    await yieldIfDue();
    const Name = arnOf(key);
    if (key.state !== 'Enabled' || !isAsked(scope, Name)) continue;
    const history = await kmsKeyHistory(rows, key);
    if (await hasStolenCurrentMaterial(stolen, history))
      yield { Kind: 'key', Name, ...keyRemediation(stolen, key) };
    else if (await usesStolenMaterial(scope, key, history))
      yield {
        Kind: 'key',
        Name,
        Why: 'It uses stolen material until the backup has its new material.',
        Impact: [],
        Steps: ['Wait for the backup. The operator can see what delays it with lockholm status.'],
      };
  }
}

async function usesStolenMaterial(
  scope: Scope,
  key: KeyRecord,
  history: KeyHistory | undefined,
): Promise<boolean> {
  if (key.materials.length < 2) return false;
  return scope.stolen.hasMaterialOf(history, usableMaterialId(key, { has: scope.isMaterialWithheld }));
}

/**
 * Whether the key's current material is stolen. The record of a key in HSMs lists no materials, so the key's
 * only material is taken from its history.
 */
async function hasStolenCurrentMaterial(stolen: Stolen, key: KeyHistory | undefined): Promise<boolean> {
  const current = key?.record?.materials.find(({ state }) => state === 'CURRENT') ?? key?.materials.at(-1);
  return current !== undefined && stolen.hasMaterialOf(key, current.id);
}

function keyRemediation({ theft }: Stolen, key: KeyRecord): Pick<ChecklistItem, 'Why' | 'Impact' | 'Steps'> {
  if (key.manager === 'AWS')
    return { Why: 'The server has not renewed it yet.', Impact: [], Steps: ['lockholm status --check'] };
  const { primary } = regionsOf(key);
  if (canRotateStolenMaterial(theft, key))
    return {
      Why: 'The thief has its current material.',
      Impact: [],
      Steps: [sh`lockholm key rotate ${key.id} --region ${primary}`],
    };
  return {
    Why: 'The thief may have its material, and a rotation cannot replace that.',
    Impact: ['No one can read the data that is still under the key once it is disabled.'],
    Steps: [
      'Create a new key, and move its data and its users there. Withdraw any public key of this one.',
      sh`lockholm key disable ${key.id} --region ${key.region}`,
    ],
  };
}

const TO_NEW_KEY = {
  flags: ['--key', 'NEW_KEY'],
  Impact: ['Everyone who may use only the old key loses access to the objects.'],
};

async function* buckets(scope: Scope): AsyncGenerator<ChecklistItem> {
  const { rows, stolen, account } = scope;
  for (const { bucket } of await bucketKeysOf(rows, account)) {
    const Name = bucketName(bucket.id);
    if (!isAsked(scope, Name)) continue;
    const under = await materialsIn(rows, bucket, '', false).catch(ignoreUnknownContent);
    if (under === undefined) {
      const Why = 'It is not known yet which keys protect its objects.';
      yield { Kind: 'bucket', Name, Why, Impact: [], Steps: ['Ask again in a few minutes.'] };
      continue;
    }
    const keys: KeyHistory[] = [];
    for (const { key: name, material } of under) {
      const key = await (name ? kmsKeyHistory(rows, name) : s3RootHistory(rows, account));
      if (key !== undefined && (await stolen.hasMaterialOf(key, material))) keys.push(key);
    }
    if (keys.length === 0 && !(await hasStolenUpload(scope, bucket.id))) continue;
    const needs = await Array.fromAsync(keys, (key) => needsOtherKey(stolen, key));
    const { flags, Impact } = needs.includes(true) ? TO_NEW_KEY : { flags: [], Impact: [] };
    yield {
      Kind: 'bucket',
      Name,
      Why: 'It has objects or unfinished uploads whose keys the thief may have.',
      Impact,
      Steps: [sh`lockholm key rekey ${[Name, ...flags]} --region ${bucket.value.region}`],
    };
  }
}

async function hasStolenUpload({ rows, stolen, account }: Scope, bucket: string): Promise<boolean> {
  for await (const { value } of scanAll(rows, uploadTable, `${bucket}/`)) {
    const { since, accounts } = uploadKeyExposure(value, account);
    if (accounts.filter(stolen.isKnown).some((id) => since < stolen.accessEnded(id))) return true;
  }
  return false;
}

const needsOtherKey = async (stolen: Stolen, key: KeyHistory): Promise<boolean> =>
  key.record?.manager === 'CUSTOMER' &&
  (await hasStolenCurrentMaterial(stolen, key)) &&
  !canRotateStolenMaterial(stolen.theft, key.record);

async function* volumes(scope: Scope): AsyncGenerator<ChecklistItem> {
  const { rows, disks, stolen, account } = scope;
  for (const disk of await listDisks(rows, `${account}/`)) {
    await yieldIfDue();
    if (!isAsked(scope, disk.arn)) continue;
    // An unencrypted disk counts even if it is new, because the attacker may have turned off default
    // encryption.
    if (disk.dataKey && !(await stolen.hasDisk(rows, disks, disk))) continue;
    const Why = disk.dataKey
      ? 'The thief may have its data key, which a copy under the same KMS key keeps.'
      : 'It is not encrypted.';
    const Impact = [`The steps replace the ${disk.kind} with a copy, so everyone who uses it loses it.`];
    yield { Kind: disk.kind, Name: disk.id, Why, Impact, Steps: copyThroughSnapshot(disk) };
  }
}

/**
 * Returns the steps that copy a disk under another KMS key. Only such a copy gets a new data key: see
 * `createContent` in ebs/lifecycle/new-image.ts.
 */
function copyThroughSnapshot({ kind, id, region, attachment, zone = '' }: Disk): readonly string[] {
  const ec2 = (command: string, ...flags: readonly string[]) =>
    sh`aws ec2 ${command} --region ${region} ${flags}`;
  const underNewKey = ['--encrypted', '--kms-key-id', 'NEW_KEY'];
  if (kind === 'snapshot')
    return [
      ec2('copy-snapshot', '--source-region', region, '--source-snapshot-id', id, ...underNewKey),
      'Wait until the copy is complete.',
      ec2('delete-snapshot', '--snapshot-id', id),
    ];
  return [
    ...(attachment ? ['Unmount it.', ec2('detach-volume', '--volume-id', id)] : []),
    ec2('create-snapshot', '--volume-id', id),
    ec2('create-volume', '--availability-zone', zone, '--snapshot-id', 'SNAPSHOT', ...underNewKey),
    'Wait until the new volume is available, and use it instead.',
    ec2('delete-snapshot', '--snapshot-id', 'SNAPSHOT'),
    ec2('delete-volume', '--volume-id', id),
  ];
}

async function* clusters(scope: Scope): AsyncGenerator<ChecklistItem> {
  for (const { id, account, region, state, created } of scope.stolen.clusters)
    if (account === scope.account && state !== 'DELETED' && isAsked(scope, id))
      yield {
        Kind: 'hsm-cluster',
        Name: id,
        Why:
          created < scope.stolen.before
            ? 'The stolen seal opens its files, with the keys that are created later.'
            : 'The thief may have created it, or can open the cluster that it was restored from.',
        Impact: [
          'Deleting the cluster takes its keys from all their users, with any data that was not moved.',
        ],
        Steps: [
          'Create a new cluster, not from a backup. Move the data to new keys there, and delete the HSMs of this one.',
          sh`aws cloudhsmv2 delete-cluster --region ${region} --cluster-id ${id}`,
        ],
      };
}

/**
 * Lists the originals of keys that were exported to KMS, in clusters that are not listed as a whole. HSMs do
 * not report the deletion of a user's key, so these stay on the list until their cluster is deleted.
 */
async function* hsmKeys(scope: Scope): AsyncGenerator<ChecklistItem> {
  const { rows, stolen, account } = scope;
  for await (const { value: cluster } of scanAll(rows, clusterTable, `${account}/`)) {
    if (cluster.state === 'DELETED' || stolen.clusters.some(({ id }) => id === cluster.id)) continue;
    for (const transferred of await transferredKeys(rows, cluster)) {
      await yieldIfDue();
      const key = hsmKeyHistory(cluster, transferred);
      if (!isAsked(scope, key.nameInFacts) || !(await hasStolenCurrentMaterial(stolen, key))) continue;
      const filter = `key-reference=0x${transferred.handle}`;
      yield {
        Kind: 'hsm-key',
        Name: key.nameInFacts,
        Why: 'The thief has its material, because it was exported to KMS. It stays listed after its deletion, which the server cannot see.',
        Impact: ['Deleting the key takes it from all its users, with any data that was not moved.'],
        Steps: [
          'Generate a new key in the HSMs, and move the data and users of this one and its copies there. Withdraw any public key of this one.',
          sh`lockholm hsm key delete --cluster-id ${cluster.id} --filter ${filter} --user OWNER`,
        ],
      };
    }
  }
}
