/**
 * The IAM operations on the attached policies, inline policies and permissions boundaries of users, groups
 * and roles (IAM API reference). The operations for the three kinds differ only in the input member that
 * names the entity.
 */

import type { StoredEntity } from '@lockholm/platform/auth/directory/entity';
import { limitExceeded, noSuchEntity } from '@lockholm/platform/auth/directory/errors';
import {
  loadPolicy,
  requireAttachablePolicy,
  requirePolicy,
} from '@lockholm/platform/auth/directory/policy-reference';
import { joinChanges } from '@lockholm/platform/database/table';
import { requireIdentityPolicy } from '../model/identity-policy.ts';
import { limits, releasePolicy, requireInlinePolicyQuota } from '../model/validation.ts';
import { operation } from '../operation.ts';
import { entityNamedBy } from '../requests/resolvers.ts';
import { pageOfList, policyKey } from './shared/paging.ts';
import { encodeDocument, showAttached } from './shared/responses.ts';

/** A "holder" is an entity that can have policies. */
type HolderKind = 'user' | 'group' | 'role';
type HolderName = 'User' | 'Group' | 'Role';
/** The input members that name a holder: UserName, GroupName and RoleName. */
type Named = Readonly<Record<`${HolderName}Name`, string>>;
type Holder = StoredEntity<HolderKind>;

/** Resolves the user, group or role that the input names in `member`. */
const holderIn = <Kind extends HolderKind>(kind: Kind, member: keyof Named) =>
  entityNamedBy(kind, (input: Partial<Named>) => String(input[member]));

/** Returns the Attach, Detach, ListAttached, Put, Get, Delete and List operations for one kind. */
export function policyOperations(holder: HolderName) {
  const kind = holder.toLowerCase() as HolderKind;
  const member = `${holder}Name` as const;
  const on = holderIn(kind, member);
  const inlineOf = ({ value }: Holder, name: string): string => {
    const document = new Map(Object.entries(value.inline)).get(name);
    if (document === undefined) throw noSuchEntity(`The ${kind} policy with name ${name} cannot be found.`);
    return document;
  };

  return [
    operation(`Attach${holder}Policy`, {
      on: on,
      readOnly: false,
      async run({ PolicyArn }, call, entity, { directory }) {
        const policy = await requireAttachablePolicy(directory, call.account, PolicyArn);
        const { attached } = entity.value;
        if (attached.includes(policy.reference)) return;
        if (attached.length >= limits.attachedPolicies)
          throw limitExceeded(`Cannot exceed quota for PoliciesPer${holder}: ${limits.attachedPolicies}`);
        const counted = policy.stored
          ? await directory.change('policy', policy.stored, {
              attachments: policy.stored.value.attachments + 1,
            })
          : {};
        const changed = await directory.change(kind, entity, { attached: [...attached, policy.reference] });
        await call.commit(joinChanges(changed, counted));
      },
    }),

    operation(`Detach${holder}Policy`, {
      on: on,
      readOnly: false,
      async run({ PolicyArn }, call, entity, { directory }) {
        const { reference, arn } = await requirePolicy(directory, call.account, PolicyArn);
        const { attached } = entity.value;
        if (!attached.includes(reference)) throw noSuchEntity(`Policy ${arn} was not found.`);
        const changed = await directory.change(kind, entity, {
          attached: attached.filter((each) => each !== reference),
        });
        await call.commit(joinChanges(changed, await releasePolicy(directory, reference, 'attachments')));
      },
    }),

    operation(`ListAttached${holder}Policies`, {
      on: on,
      readOnly: true,
      async run(input, _call, { value }, { directory }) {
        const attached = await showAttached(directory, value.attached);
        const { items, ...page } = await pageOfList(
          input,
          attached.filter(({ path }) => path.startsWith(input.PathPrefix ?? '/')),
          ({ PolicyName, PolicyArn }) => policyKey(PolicyName, PolicyArn),
        );
        return { AttachedPolicies: items.map(({ path, ...shown }) => shown), ...page };
      },
    }),

    operation(`Put${holder}Policy`, {
      on: on,
      readOnly: false,
      async run(input, call, entity, { directory }) {
        const { PolicyName, PolicyDocument } = input;
        requireIdentityPolicy(PolicyDocument, 'inline', limits.inlinePolicies[kind]);
        const inline = { ...entity.value.inline, [PolicyName]: PolicyDocument };
        requireInlinePolicyQuota(kind, entity.value.name, inline);
        await call.commit(await directory.change(kind, entity, { inline }));
      },
    }),

    operation(`Get${holder}Policy`, {
      on: on,
      readOnly: true,
      run: (input, _call, entity) => ({
        ...({ [member]: entity.value.name } as Named),
        PolicyName: input.PolicyName,
        PolicyDocument: encodeDocument(inlineOf(entity, input.PolicyName)),
      }),
    }),

    operation(`Delete${holder}Policy`, {
      on: on,
      readOnly: false,
      async run({ PolicyName }, call, entity, { directory }) {
        // This throws NoSuchEntity if the policy does not exist.
        inlineOf(entity, PolicyName);
        const { [PolicyName]: _deleted, ...inline } = entity.value.inline;
        await call.commit(await directory.change(kind, entity, { inline }));
      },
    }),

    operation(`List${holder}Policies`, {
      on: on,
      readOnly: true,
      async run(input, _call, { value }) {
        const { items, ...page } = await pageOfList(input, Object.keys(value.inline), (name) => name);
        return { PolicyNames: items, ...page };
      },
    }),
  ];
}

/** Returns the operations that put and delete the permissions boundary of a user or role. */
export function boundaryOperations(holder: 'User' | 'Role') {
  const kind = holder.toLowerCase() as 'user' | 'role';
  const member = `${holder}Name` as const;
  const on = holderIn(kind, member);
  return [
    operation(`Put${holder}PermissionsBoundary`, {
      on: on,
      readOnly: false,
      async run({ PermissionsBoundary: arn }, call, entity, { directory }) {
        const policy = await requireAttachablePolicy(directory, call.account, arn);
        const { boundary: before } = entity.value;
        if (before === policy.reference) return;
        const counted = policy.stored
          ? await directory.change('policy', policy.stored, {
              boundaries: policy.stored.value.boundaries + 1,
            })
          : {};
        const changed = await directory.change(kind, entity, { boundary: policy.reference });
        await call.commit(
          joinChanges(changed, counted, await releasePolicy(directory, before, 'boundaries')),
        );
      },
    }),
    operation(`Delete${holder}PermissionsBoundary`, {
      on: on,
      readOnly: false,
      async run(_input, call, entity, { directory }) {
        const { boundary: before } = entity.value;
        const policy = before === null ? undefined : await loadPolicy(directory, before);
        if (policy === undefined)
          throw noSuchEntity(`${holder} ${entity.value.name} has no permissions boundary.`);
        const changed = await directory.change(kind, entity, { boundary: null });
        await call.commit(joinChanges(changed, await releasePolicy(directory, before, 'boundaries')));
      },
    }),
  ];
}
