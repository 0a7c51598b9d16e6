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

const DECRYPT = 'kms:Decrypt';
const CREATE_GRANT = 'kms:CreateGrant';

/** Returns what a reader of the subject needs of the keys that its data is encrypted under now. */
export async function findKeyPermissions(
  { rows, viewer }: Pick<Sources, 'rows' | 'viewer'>,
  { disk, under }: FoundSubject,
): Promise<KeyPermissions> {
  const protections = new Map(
    under.map(({ key, material }) => [key ? keyArn(key, key.id) : material, key] as const),
  );
  const gates: KeyPermissions['gates'][number][] = [];
  const hidden: string[] = [];
  for (const [name, key] of protections) {
    if (key === undefined) continue;
    // A tenant cannot see the policy of another account's key.
    if (viewer !== undefined && key.account !== viewer) hidden.push(name);
    const record = (await rows.get(keyTable, keyRowId(key, key.id)))?.value;
    if (record === undefined) continue;
    const direct = await keyGate(rows, record);
    gates.push({ direct, viaService: throughService(direct, record, disk ? 'ec2' : 's3') });
  }
  const hasCustomerKey = protections.keys().some((name) => name.startsWith(customerKeysName('')));
  return { gates, hidden, hasCustomerKey, count: protections.size };
}

/** Returns a key's gate with the condition keys of a call that a service makes on a caller's behalf. */
function throughService(gate: Gate, { region }: KeyRecord, service: 's3' | 'ec2'): Gate {
  const fixed: ReadonlyMap<string, ConditionValues> = new Map([
    ['aws:securetransport', ['true']],
    ['aws:viaawsservice', ['true']],
    ['kms:grantisforawsresource', ['true']],
    ['kms:viaservice', [`${service}.${region}.amazonaws.com`]],
  ]);
  return { ...gate, keys: (name) => fixed.get(name) ?? (gate.keys ? gate.keys(name) : OPEN) };
}

/**
 * Returns the KMS actions of which a reader needs one, with the one to name first. Attaching a volume needs a
 * grant. Every other way to a disk may end in the EBS direct APIs, which decrypt.
 */
function keyActionsOf(
  { action }: AccessStep,
  node: PrincipalNode,
  gate: Gate,
  steps: Steps,
): readonly [string, ...string[]] {
  if (gate.kind !== 'disk') return [DECRYPT];
  if (action.startsWith('ebs:')) return [DECRYPT, CREATE_GRANT];
  const attempts = gate.attempts.filter((each) => each.action !== 'ec2:AttachVolume');
  return steps.find(node, { ...gate, attempts }) ? [CREATE_GRANT, DECRYPT] : [CREATE_GRANT];
}

/**
 * Returns the steps of `node` through a gate: the calls with which it can give itself the use of a key, and
 * then `step`, with a condition for each other key that it may be unable to use.
 */
export function withKeyPermissions(
  step: AccessStep,
  node: PrincipalNode,
  gate: Gate,
  steps: Steps,
): readonly AccessStep[] {
  // The holder of a volume's connection key makes no call.
  if (gate.keyPermissions === undefined || (step.action === '' && node.kind === 'entity')) return [step];
  const { gates, hidden, hasCustomerKey, count } = gate.keyPermissions;
  const actions = keyActionsOf(step, node, gate, steps);
  const changes: AccessStep[] = [];
  const missing: string[] = [];
  const ofPolicies = new Set<string>();
  for (const { direct, viaService } of gates) {
    const attempts = actions.map((action) => ({ action, effect: 'reads', resource: direct.arn }) as const);
    const use = steps.find(node, { ...viaService, attempts });
    if (use?.isCertain) continue;
    const change = steps.find(node, {
      ...direct,
      attempts: direct.attempts.filter(({ effect, condition }) => effect === 'resource' && !condition),
    });
    if (change?.conditions.length === 0) changes.push(change);
    else if (use === undefined) missing.push(direct.arn);
    else for (const condition of use.conditions) ofPolicies.add(condition);
  }
  const needed = [
    ...(missing.length > 0 ? [`if it also gets ${actions[0]} on ${namesOf(missing)}`] : []),
    ...ofPolicies,
    ...hidden.map((arn) => `if the key’s policy allows it ${actions[0]} on ${arn}`),
    ...(hasCustomerKey ? ['if it has the customer-provided key (SSE-C)'] : []),
  ].map((condition) => (count > 1 ? `for some of the objects, ${condition}` : condition));
  if (needed.length === 0) return [...changes, step];
  const conditions = [...step.conditions, ...needed];
  return [...changes, { ...step, conditions, isCertain: false, lacksKeys: missing.length === count }];
}
