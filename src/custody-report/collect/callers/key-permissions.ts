/**
 * Describes the permissions on KMS keys that a reader of a bucket or a disk needs in addition to those on the
 * resource itself. S3 and EC2 call KMS with the reader's permissions, so `s3:GetObject` alone does not read
 * an object under a customer managed key. `policy who-can` shows each missing permission as a condition.
 */
import type { ConditionValues } from '@lockholm/base/aws/call';
import { keyArn } from '@lockholm/base/ids';
import { customerKeysName } from '@lockholm/custody-rules/names';
import { namesOf } from '@lockholm/custody-rules/party-names';
import { type KeyRecord, keyRowId, keyTable } from '@lockholm/kms';
import { OPEN } from '@lockholm/policy/bounds';
import type { Sources } from '../../sources/index.ts';
import type { FoundSubject } from '../shared/found-subject.ts';
import type { AccessStep } from './access-path.ts';
import { type Gate, type KeyPermissions, keyGate } from './gates.ts';
import type { PrincipalNode, Steps } from './steps.ts';

/** The KMS call that each service makes for a reader. */
const S3_CALL = { service: 's3', action: 'kms:Decrypt' } as const;
const EC2_CALL = { service: 'ec2', action: 'kms:CreateGrant' } as const;
type KmsCall = typeof S3_CALL | typeof EC2_CALL;

/** Returns what a reader of the subject needs of the keys that its data is encrypted under now. */
export async function findKeyPermissions(
  { rows, viewer }: Pick<Sources, 'rows' | 'viewer'>,
  { disk, under }: FoundSubject,
): Promise<KeyPermissions> {
  const call = disk ? EC2_CALL : S3_CALL;
  const protections = new Map(
    under.map(({ key, material }) => [key ? keyArn(key, key.id) : material, key] as const),
  );
  const gates: Gate[] = [];
  const conditions = new Set<string>();
  for (const [name, key] of protections) {
    if (name.startsWith(customerKeysName(''))) conditions.add('if it has the customer-provided key (SSE-C)');
    if (key === undefined) continue;
    // A tenant cannot see the policy of another account's key.
    if (viewer !== undefined && key.account !== viewer)
      conditions.add(`if the key’s policy allows it ${call.action} on ${name}`);
    const record = (await rows.get(keyTable, keyRowId(key, key.id)))?.value;
    if (record !== undefined) gates.push(throughService(await keyGate(rows, record), record, call));
  }
  return { action: call.action, gates, conditions: [...conditions], isPerObject: protections.size > 1 };
}

/** Returns a key's gate for the one call that a service makes on a caller's behalf. */
function throughService(gate: Gate, { region }: KeyRecord, { service, action }: KmsCall): Gate {
  const fixed: ReadonlyMap<string, ConditionValues> = new Map([
    ['aws:securetransport', ['true']],
    ['aws:viaawsservice', ['true']],
    ['kms:grantisforawsresource', ['true']],
    ['kms:viaservice', [`${service}.${region}.amazonaws.com`]],
  ]);
  return {
    ...gate,
    attempts: [{ action, effect: 'reads', resource: gate.arn }],
    keys: (name) => fixed.get(name) ?? (gate.keys ? gate.keys(name) : OPEN),
  };
}

/** Returns the step of `node` to a resource, with a condition for each key that it may be unable to use. */
export function withKeyPermissions(
  step: AccessStep,
  node: PrincipalNode,
  { action, gates, conditions: ofAll, isPerObject }: KeyPermissions,
  steps: Steps,
): AccessStep {
  // The holder of a volume's connection key makes no call.
  if (step.action === '' && node.kind === 'entity') return step;
  const found = gates.map((gate) => ({ arn: gate.arn, use: steps.find(node, gate) }));
  const missing = found.flatMap(({ arn, use }) => (use ? [] : arn));
  const needed = [
    ...(missing.length > 0 ? [`if it also gets ${action} on ${namesOf(missing)}`] : []),
    ...new Set(found.flatMap(({ use }) => use?.conditions ?? [])),
    ...ofAll,
  ].map((condition) => (isPerObject ? `for some of the objects, ${condition}` : condition));
  return needed.length === 0
    ? step
    : { ...step, conditions: [...step.conditions, ...needed], isCertain: false };
}
