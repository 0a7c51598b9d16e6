/** Resolves and checks what the row of a KMS operation declares. With a cached key, no step waits. */
import type { Call, Operation, Resolution } from '../../core/call.ts';
import type { Json } from '../../core/json.ts';
import type { AccountRow, CustomRow, KeyRow, KeyTarget, KmsRow, StoreRow } from './handler.ts';
import { arnOf } from './key.ts';
import type { Kms, KmsCall } from './kms.ts';
import { conditionValues } from './rules/condition-values.ts';
import { type FoundKey, findKey, keyTarget, requireFound } from './rules/find-key.ts';
import { grantCheckFor } from './rules/grant-matching.ts';
import { requireKey } from './rules/key-rule.ts';

type Input = Readonly<Record<string, Json>>;

export const kmsBehaviour = (row: KmsRow, kms: Kms): Behaviour<unknown> =>
  withinQuotas(behaviourOf(row, kms), kms);

function behaviourOf(row: KmsRow, kms: Kms): Behaviour<unknown> {
  switch (row.kind) {
    case 'key':
      return withFurtherTargets(row, keyOperation(row, kms), kms) as Behaviour<unknown>;
    case 'account':
      return withFurtherTargets(row, accountOperation(row, kms), kms) as Behaviour<unknown>;
    case 'store':
      return storeOperation(row, kms) as Behaviour<unknown>;
    case 'custom':
      return withFurtherTargets(row, customOperation(row, kms), kms);
  }
}

/** Counts a request after its key is resolved and before authorisation, so denied requests count too. */
function withinQuotas({ resolve, run }: Behaviour<unknown>, { requestQuotas }: Kms): Behaviour<unknown> {
  const count = (resolution: Resolution<unknown>, input: Input, call: KmsCall): Resolution<unknown> => {
    const [target]: readonly KeyTarget[] = resolution.targets;
    requestQuotas.count(call, target?.subject?.key, input.KeyPairSpec);
    return resolution;
  };
  return {
    run,
    resolve(input, call) {
      const resolving = resolve(input, call);
      return resolving instanceof Promise
        ? resolving.then((resolution) => count(resolution, input, call as KmsCall))
        : count(resolving, input, call as KmsCall);
    },
  };
}

type Behaviour<Resolved> = Pick<Operation<Input, unknown, Resolved>, 'resolve' | 'run'>;

function withFurtherTargets<Resolved>(
  { alsoNeeds }: KmsRow,
  operation: Behaviour<Resolved>,
  kms: Kms,
): Behaviour<Resolved> {
  if (alsoNeeds === undefined) return operation;
  return {
    ...operation,
    async resolve(input, call) {
      const { resolved, targets } = await operation.resolve(input, call);
      const further = (await alsoNeeds(input, call as KmsCall, kms)).map((target) => ({
        ...target,
        conditions: conditionValues(target.members, input, target.subject ?? {}, call, kms),
      }));
      return { resolved, targets: [...targets, ...further] };
    },
  };
}

function keyOperation(row: KeyRow<Input, unknown>, kms: Kms): Behaviour<FoundKey> {
  const resolution = (found: FoundKey, input: Input, call: KmsCall): Resolution<FoundKey> => {
    noteResource(found, call);
    const target = keyTarget(found, row.action, call);
    const conditions = conditionValues(row.conditions, input, target.subject, call, kms);
    const grants = grantCheckFor(row.action, target.subject.key, row.conditions, input, kms);
    return { resolved: found, targets: [{ ...target, ...grants, conditions }] };
  };
  const { algorithm: member } = row;
  const algorithm = (input: Input): string | undefined =>
    member === undefined ? undefined : ((input[member] as string | undefined) ?? 'SYMMETRIC_DEFAULT');
  return {
    resolve(input, call) {
      const found = findKey(input[row.key] as string, row.forms, call as KmsCall, kms);
      if (found instanceof Promise) return found.then((later) => resolution(later, input, call as KmsCall));
      return resolution(found, input, call as KmsCall);
    },
    run(input, call, found) {
      const key = requireFound(found);
      row.check?.(input);
      requireKey(key, row, algorithm(input), call as KmsCall);
      if (!row.readOnly) call.record.responseElements = { keyId: arnOf(key.value) };
      return row.run(input, call as KmsCall, key, kms);
    },
  };
}

/** The journal names the key by ARN, however the caller named it. */
function noteResource({ key }: FoundKey, call: Pick<Call, 'record'>): void {
  if (key !== undefined) call.record.resources.push(arnOf(key.value));
}

function accountOperation(row: AccountRow<Input, unknown>, kms: Kms): Behaviour<null> {
  return {
    resolve: (input, call) => ({
      resolved: null,
      targets: [
        {
          action: row.action,
          resource: row.resource?.(input, call as KmsCall) ?? '*',
          account: call.account,
          conditions: conditionValues(
            row.conditions,
            input,
            { newKey: row.newKey?.(input, call as KmsCall) },
            call,
            kms,
          ),
        },
      ],
    }),
    run(input, call) {
      row.check?.(input);
      return row.run(input, call as KmsCall, kms);
    },
  };
}

/** Adds the store's name and cluster id to the event, in CloudTrail's additionalEventData. */
function storeOperation(row: StoreRow<Input, unknown>, kms: Kms): Behaviour<null> {
  return {
    resolve: (_input, call) => ({
      resolved: null,
      targets: [{ action: row.action, resource: '*', account: call.account }],
    }),
    async run(input, call) {
      row.check?.(input);
      const store = await kms.keyStores.require(call, String(input.CustomKeyStoreId));
      const { name: customKeyStoreName, clusterId } = store.value;
      call.record.additionalEventData = { customKeyStoreName, clusterId };
      return row.run(input, call as KmsCall, store, kms);
    },
  };
}

function customOperation(row: CustomRow<Input, unknown, unknown>, kms: Kms): Behaviour<unknown> {
  return {
    async resolve(input, call) {
      const found = await row.find(input, call as KmsCall, kms);
      const targets = row.targets(found, call as KmsCall).map((target) => ({
        ...grantCheckFor(target.action, target.subject?.key, target.members ?? row.conditions, input, kms),
        ...target,
        conditions: conditionValues(target.members ?? row.conditions, input, target.subject ?? {}, call, kms),
      }));
      for (const { resource } of targets) if (resource !== '*') call.record.resources.push(resource);
      return { resolved: found, targets };
    },
    run(input, call, found) {
      row.check?.(input);
      return row.run(input, call as KmsCall, found, kms);
    },
  };
}
