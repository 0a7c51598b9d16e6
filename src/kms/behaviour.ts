/**
 * Turns the declaration of a KMS operation (called `row` in the code, see operation-declaration.ts) into the
 * `resolve` and `run` functions that the request pipeline calls.
 *
 * `resolve` finds the key and lists the permissions that the caller needs. After authorization, `run` checks
 * the key's usage and state, and calls the operation's own function. If the key is cached, all of these steps
 * run synchronously.
 */
import type { Operation, Resolution } from '@lockholm/base/aws/call';
import type { Json } from '@lockholm/base/text/json';
import type { RowsChange } from '@lockholm/platform/database/rows-contract';
import { arnOf } from './key.ts';
import type { Kms, KmsCall } from './kms.ts';
import type {
  AccountOperationDeclaration,
  CustomOperationDeclaration,
  KeyOperationDeclaration,
  KmsDeclaration,
} from './operation-declaration.ts';
import { conditionValues, type KeyTarget } from './rules/condition-values.ts';
import { type FoundKey, findKey, keyTarget, requireFound } from './rules/find-key.ts';
import { grantCheckFor } from './rules/grant-matching.ts';
import { requireKey } from './rules/key-rule.ts';

type Input = Readonly<Record<string, Json>>;

export function kmsBehaviour(row: KmsDeclaration, kms: Kms): Behaviour & Pick<Operation<Input>, 'modelled'> {
  const behaviour = withinQuotas(withFurtherTargets(row, behaviourOf(row, kms), kms), kms);
  const modelled = row.kind === 'account' ? row.modelled : undefined;
  return modelled === undefined ? behaviour : { ...behaviour, modelled: (input) => modelled(input, kms) };
}

function behaviourOf(row: KmsDeclaration, kms: Kms): Behaviour {
  switch (row.kind) {
    case 'key':
      return keyOperation(row, kms);
    case 'account':
      return accountOperation(row, kms);
    case 'custom':
      return customOperation(row, kms);
  }
}

/**
 * Adds the request quotas to an operation. A request is counted after its key is resolved and before
 * authorization, so denied requests count too.
 */
function withinQuotas({ resolve, run }: Behaviour, { requestQuotas }: Kms): Behaviour {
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
        ? resolving.then((resolution) => count(resolution, input, call))
        : count(resolving, input, call);
    },
  };
}

type Behaviour<Resolved = unknown> = Pick<Operation<Input, unknown, Resolved, RowsChange>, 'resolve' | 'run'>;

/** Adds the permissions from the declaration's `alsoNeeds` to those that `resolve` returns. */
function withFurtherTargets({ alsoNeeds }: KmsDeclaration, operation: Behaviour, kms: Kms): Behaviour {
  if (alsoNeeds === undefined) return operation;
  return {
    ...operation,
    async resolve(input, call) {
      const { resolved, targets } = await operation.resolve(input, call);
      const further = (await alsoNeeds(input, call, kms)).map((target) => ({
        ...target,
        conditions: conditionValues(target.members, input, target.subject ?? {}, call, kms),
      }));
      return { resolved, targets: [...targets, ...further] };
    },
  };
}

function keyOperation(row: KeyOperationDeclaration<Input, unknown>, kms: Kms): Behaviour<FoundKey> {
  const resolution = (found: FoundKey, input: Input, call: KmsCall): Resolution<FoundKey> => {
    // The audit log names the key by ARN, whichever form the caller used.
    if (found.key !== undefined) call.record.resources.push(arnOf(found.key.value));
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
      const found = findKey(input[row.key] as string, row.forms, call, kms);
      if (found instanceof Promise) return found.then((later) => resolution(later, input, call));
      return resolution(found, input, call);
    },
    run(input, call, found) {
      const key = requireFound(found);
      row.check?.(input);
      requireKey(key, row, algorithm(input), call);
      if (!row.readOnly) call.record.responseElements = { keyId: arnOf(key.value) };
      return row.run(input, call, key, kms);
    },
  };
}

function accountOperation(row: AccountOperationDeclaration<Input, unknown>, kms: Kms): Behaviour<null> {
  return {
    resolve(input, call) {
      const resource = row.resource?.(input, call) ?? '*';
      const subject = { newKey: row.newKey?.(input, call) };
      const conditions = conditionValues(row.conditions, input, subject, call, kms);
      return {
        resolved: null,
        targets: [{ action: row.action, resource, account: call.account, conditions }],
      };
    },
    run(input, call) {
      row.check?.(input);
      return row.run(input, call, kms);
    },
  };
}

function customOperation(row: CustomOperationDeclaration<Input, unknown, unknown>, kms: Kms): Behaviour {
  return {
    async resolve(input, call) {
      const found = await row.find(input, call, kms);
      const targets = row.targets(found, call).map((target) => ({
        ...grantCheckFor(target.action, target.subject?.key, target.members ?? row.conditions, input, kms),
        ...target,
        conditions: conditionValues(target.members ?? row.conditions, input, target.subject ?? {}, call, kms),
      }));
      for (const { resource } of targets) if (resource !== '*') call.record.resources.push(resource);
      return { resolved: found, targets };
    },
    run(input, call, found) {
      row.check?.(input);
      return row.run(input, call, found, kms);
    },
  };
}
