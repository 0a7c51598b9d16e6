/**
 * Joins the service model, the operation table and the parts of KMS into the service that the request pipeline
 * drives. Refuses to start when model and table disagree.
 */
import type { Call, Operation, Resolution, Service } from '../../core/call.ts';
import type { Json } from '../../core/json.ts';
import { requestParameters } from '../../core/request-parameters.ts';
import { serviceOperations } from '../../core/service-operations.ts';
import { operations as model } from '../../core/shapes/kms.ts';
import type { OperationModel } from '../../core/shapes/operation-model.ts';
import { unsupported } from './errors.ts';
import type { AccountRow, CustomRow, KeyRow, KeyTarget, OperationRow, StoreRow } from './handler.ts';
import { arnOf } from './key.ts';
import type { Kms, KmsCall } from './kms.ts';
import { operationTable } from './operations/index.ts';
import { conditionValues } from './rules/condition-values.ts';
import { type FoundKey, findKey, keyTarget, requireFound } from './rules/find-key.ts';
import { grantCheckFor } from './rules/grant-matching.ts';
import { requireKey } from './rules/key-rule.ts';

type Input = Readonly<Record<string, Json>>;

/** Creates the KMS service. Throws if the table names an operation or input member that the model lacks. */
export const kmsService = (kms: Kms): Service => ({
  name: 'kms',
  eventSource: 'kms.amazonaws.com',
  operations: serviceOperations({
    model,
    table: new Map(Object.entries(operationTable)),
    build: (shapes, row) => build(shapes, row, kms),
    unsupported: (name) => unsupported(`${name} is not supported yet.`),
  }),
});

function build({ name, input, output }: OperationModel, row: OperationRow, kms: Kms): Operation {
  for (const member of membersOf(row))
    if (!Object.hasOwn(input.members, member))
      throw new Error(`operation ${name} names member ${member}, which its input shape lacks`);
  const wire = { name, input, output, readOnly: row.readOnly, audit: requestParameters(input, row.audit) };
  return { ...wire, ...withinQuotas(behaviourOf(row, kms), kms) } as Operation;
}

function behaviourOf(row: OperationRow, kms: Kms): Behaviour<unknown> {
  const refuse = refusalOf(row);
  switch (row.kind) {
    case 'key':
      return withFurtherTargets(row, keyOperation(row, refuse, kms), kms) as Behaviour<unknown>;
    case 'account':
      return withFurtherTargets(row, accountOperation(row, refuse, kms), kms) as Behaviour<unknown>;
    case 'store':
      return storeOperation(row, refuse, kms) as Behaviour<unknown>;
    case 'custom':
      return withFurtherTargets(row, customOperation(row, refuse, kms), kms);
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

/** Returns the members of the input that the row names. */
function membersOf(row: OperationRow): readonly string[] {
  const { audit, unsupported: refused = [], conditions = {} } = row;
  const ofKey = row.kind === 'key' ? [row.key, ...(row.algorithm === undefined ? [] : [row.algorithm])] : [];
  return [...audit, ...refused, ...Object.values(conditions), ...ofKey];
}

type Refuse = (input: Input) => void;
type Behaviour<Resolved> = Pick<Operation<Input, unknown, Resolved>, 'resolve' | 'run'>;

function withFurtherTargets<Resolved>(
  { alsoNeeds }: OperationRow,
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

function keyOperation(row: KeyRow<Input, unknown>, refuse: Refuse, kms: Kms): Behaviour<FoundKey> {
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
      refuse(input);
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

function accountOperation(row: AccountRow<Input, unknown>, refuse: Refuse, kms: Kms): Behaviour<null> {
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
      refuse(input);
      return row.run(input, call as KmsCall, kms);
    },
  };
}

/** Adds the store's name and cluster id to the event, in CloudTrail's additionalEventData. */
function storeOperation(row: StoreRow<Input, unknown>, refuse: Refuse, kms: Kms): Behaviour<null> {
  return {
    resolve: (_input, call) => ({
      resolved: null,
      targets: [{ action: row.action, resource: '*', account: call.account }],
    }),
    async run(input, call) {
      refuse(input);
      const store = await kms.keyStores.require(call, String(input.CustomKeyStoreId));
      const { name: customKeyStoreName, clusterId } = store.value;
      call.record.additionalEventData = { customKeyStoreName, clusterId };
      return row.run(input, call as KmsCall, store, kms);
    },
  };
}

function customOperation(
  row: CustomRow<Input, unknown, unknown>,
  refuse: Refuse,
  kms: Kms,
): Behaviour<unknown> {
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
      refuse(input);
      return row.run(input, call as KmsCall, found, kms);
    },
  };
}

function refusalOf({ unsupported: members = [], check }: OperationRow): Refuse {
  return (input) => {
    check?.(input);
    for (const member of members)
      if (input[member] !== undefined) throw unsupported(`The parameter ${member} is not supported yet.`);
  };
}
