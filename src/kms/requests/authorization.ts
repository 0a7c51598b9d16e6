/**
 * Turns the declaration of a KMS operation (operation-declaration.ts) into the `resolve` and `run` functions
 * that the request pipeline calls.
 *
 * `resolve` finds the key and lists the permissions that the caller needs. After authorization, `run` checks
 * the key's usage and state, and calls the operation's own function. If the key is cached, all of these steps
 * run synchronously.
 */
import type { Operation, Resolution } from '@lockholm/base/aws/call';
import type { Json } from '@lockholm/base/text/json';
import type { RowsChange } from '@lockholm/platform/database/rows-contract';
import type { Kms, KmsCall } from '../dependencies.ts';
import { arnOf } from '../model/key.ts';
import { conditionValues, type KeyTarget } from './condition-keys.ts';
import { type FoundKey, findKey, keyTarget, requireFound } from './find-key.ts';
import { grantCheckFor } from './grant-matching.ts';
import { requireKey } from './key-rule.ts';
import type {
  AccountOperationDeclaration,
  CustomOperationDeclaration,
  KeyOperationDeclaration,
  KmsDeclaration,
} from './operation-declaration.ts';

type Input = Readonly<Record<string, Json>>;

export function kmsBehaviour(
  declaration: KmsDeclaration,
  kms: Kms,
): Behaviour & Pick<Operation<Input>, 'modelled'> {
  const behaviour = withinQuotas(withFurtherTargets(declaration, behaviourOf(declaration, kms), kms), kms);
  const modelled = declaration.kind === 'account' ? declaration.modelled : undefined;
  return modelled === undefined ? behaviour : { ...behaviour, modelled: (input) => modelled(input, kms) };
}

function behaviourOf(declaration: KmsDeclaration, kms: Kms): Behaviour {
  switch (declaration.kind) {
    case 'key':
      return keyOperation(declaration, kms);
    case 'account':
      return accountOperation(declaration, kms);
    case 'custom':
      return customOperation(declaration, kms);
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

function keyOperation(declaration: KeyOperationDeclaration<Input, unknown>, kms: Kms): Behaviour<FoundKey> {
  const resolution = (found: FoundKey, input: Input, call: KmsCall): Resolution<FoundKey> => {
    // The audit log names the key by ARN, whichever form the caller used.
    if (found.key !== undefined) call.record.resources.push(arnOf(found.key.value));
    const target = keyTarget(found, declaration.action, call);
    const conditions = conditionValues(declaration.conditions, input, target.subject, call, kms);
    const grants = grantCheckFor(declaration.action, target.subject.key, declaration.conditions, input, kms);
    return { resolved: found, targets: [{ ...target, ...grants, conditions }] };
  };
  const { algorithm: member } = declaration;
  const algorithm = (input: Input): string | undefined =>
    member === undefined ? undefined : ((input[member] as string | undefined) ?? 'SYMMETRIC_DEFAULT');
  return {
    resolve(input, call) {
      const found = findKey(input[declaration.key] as string, declaration.forms, call, kms);
      if (found instanceof Promise) return found.then((later) => resolution(later, input, call));
      return resolution(found, input, call);
    },
    run(input, call, found) {
      const key = requireFound(found);
      declaration.check?.(input);
      requireKey(key, declaration, algorithm(input), call);
      if (!declaration.readOnly) call.record.responseElements = { keyId: arnOf(key.value) };
      return declaration.run(input, call, key, kms);
    },
  };
}

function accountOperation(
  declaration: AccountOperationDeclaration<Input, unknown>,
  kms: Kms,
): Behaviour<null> {
  return {
    resolve(input, call) {
      const resource = declaration.resource?.(input, call) ?? '*';
      const subject = { newKey: declaration.newKey?.(input, call) };
      const conditions = conditionValues(declaration.conditions, input, subject, call, kms);
      return {
        resolved: null,
        targets: [{ action: declaration.action, resource, account: call.account, conditions }],
      };
    },
    run(input, call) {
      declaration.check?.(input);
      return declaration.run(input, call, kms);
    },
  };
}

function customOperation(
  declaration: CustomOperationDeclaration<Input, unknown, unknown>,
  kms: Kms,
): Behaviour {
  return {
    async resolve(input, call) {
      const found = await declaration.find(input, call, kms);
      const targets = declaration.targets(found, call).map((target) => ({
        ...grantCheckFor(
          target.action,
          target.subject?.key,
          target.members ?? declaration.conditions,
          input,
          kms,
        ),
        ...target,
        conditions: conditionValues(
          target.members ?? declaration.conditions,
          input,
          target.subject ?? {},
          call,
          kms,
        ),
      }));
      for (const { resource } of targets) if (resource !== '*') call.record.resources.push(resource);
      return { resolved: found, targets };
    },
    run(input, call, found) {
      declaration.check?.(input);
      return declaration.run(input, call, found, kms);
    },
  };
}
