/**
 * IAM API reference: attached and inline policies of users, groups and roles. The operations for the three kinds differ
 * only in the input member that names the entity.
 */

import type { StoredEntity } from '../../../platform/auth/directory/entity.ts';
import { limitExceeded, noSuchEntity } from '../../../platform/auth/directory/errors.ts';
import {
  loadPolicy,
  requireAttachablePolicy,
  requirePolicy,
} from '../../../platform/auth/directory/policy-reference.ts';
import { joinChanges } from '../../../platform/database/table.ts';
import { encodeDocument, showAttached } from '../entity-responses.ts';
import { type IamRow, onNamed } from '../handler.ts';
import { requireIdentityPolicy } from '../identity-policy.ts';
import { type PageRequest, pageOfList, policyKey } from '../paging.ts';
import { limits, releasePolicy, requireInlinePolicyQuota } from '../rules.ts';

type HolderKind = 'user' | 'group' | 'role';
type HolderName = 'User' | 'Group' | 'Role';
type Named = Readonly<Record<`${HolderName}Name`, string>>;
type WithArn = Named & { readonly PolicyArn: string };
type WithName = Named & { readonly PolicyName: string };
type WithDocument = WithName & { readonly PolicyDocument: string };
type Holder = StoredEntity<HolderKind>;

/** Returns the Attach, Detach, ListAttached, Put, Get, Delete and List operations for one kind, by operation name. */
export function policyOperations(holder: HolderName): Readonly<Record<string, IamRow>> {
  const kind = holder.toLowerCase() as HolderKind;
  const member = `${holder}Name` as const;
  const on = <Input extends Named, Output>(
    readOnly: boolean,
    run: Parameters<typeof onNamed<HolderKind, Input, Output>>[3],
  ) => onNamed<HolderKind, Input, Output>(kind, member as keyof Input & string, readOnly, run);
  const inlineOf = ({ value }: Holder, name: string): string => {
    const document = new Map(Object.entries(value.inline)).get(name);
    if (document === undefined) throw noSuchEntity(`The ${kind} policy with name ${name} cannot be found.`);
    return document;
  };

  return {
    [`Attach${holder}Policy`]: on<WithArn, void>(
      false,
      async ({ PolicyArn }, entity, call, { directory }) => {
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
    ),

    [`Detach${holder}Policy`]: on<WithArn, void>(
      false,
      async ({ PolicyArn }, entity, call, { directory }) => {
        const { reference, arn } = await requirePolicy(directory, call.account, PolicyArn);
        const { attached } = entity.value;
        if (!attached.includes(reference)) throw noSuchEntity(`Policy ${arn} was not found.`);
        const changed = await directory.change(kind, entity, {
          attached: attached.filter((each) => each !== reference),
        });
        await call.commit(joinChanges(changed, await releasePolicy(directory, reference, 'attachments')));
      },
    ),

    [`ListAttached${holder}Policies`]: on<Named & PageRequest & { readonly PathPrefix?: string }, unknown>(
      true,
      async (input, { value }, _call, { directory }) => {
        const attached = await showAttached(directory, value.attached);
        const { items, ...page } = await pageOfList(
          input,
          attached.filter(({ path }) => path.startsWith(input.PathPrefix ?? '/')),
          ({ PolicyName, PolicyArn }) => policyKey(PolicyName, PolicyArn),
        );
        return { AttachedPolicies: items.map(({ path, ...shown }) => shown), ...page };
      },
    ),

    [`Put${holder}Policy`]: on<WithDocument, void>(false, async (input, entity, call, { directory }) => {
      const { PolicyName, PolicyDocument } = input;
      requireIdentityPolicy(PolicyDocument, 'inline', limits.inlinePolicies[kind]);
      const inline = { ...entity.value.inline, [PolicyName]: PolicyDocument };
      requireInlinePolicyQuota(kind, entity.value.name, inline);
      await call.commit(await directory.change(kind, entity, { inline }));
    }),

    [`Get${holder}Policy`]: on<WithName, unknown>(true, (input, entity) => ({
      [member]: entity.value.name,
      PolicyName: input.PolicyName,
      PolicyDocument: encodeDocument(inlineOf(entity, input.PolicyName)),
    })),

    [`Delete${holder}Policy`]: on<WithName, void>(
      false,
      async ({ PolicyName }, entity, call, { directory }) => {
        inlineOf(entity, PolicyName);
        const { [PolicyName]: _deleted, ...inline } = entity.value.inline;
        await call.commit(await directory.change(kind, entity, { inline }));
      },
    ),

    [`List${holder}Policies`]: on<Named & PageRequest, unknown>(true, async (input, { value }) => {
      const { items, ...page } = await pageOfList(input, Object.keys(value.inline), (name) => name);
      return { PolicyNames: items, ...page };
    }),
  };
}

/** Returns the operations that put and delete the permissions boundary of a user or role, by operation name. */
export function boundaryOperations(holder: 'User' | 'Role'): Readonly<Record<string, IamRow>> {
  const kind = holder.toLowerCase() as 'user' | 'role';
  const member = `${holder}Name` as const;
  type WithBoundary = Named & { readonly PermissionsBoundary: string };
  return {
    [`Put${holder}PermissionsBoundary`]: onNamed<'user' | 'role', WithBoundary, void>(
      kind,
      member,
      false,
      async ({ PermissionsBoundary: arn }, entity, call, { directory }) => {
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
    ),
    [`Delete${holder}PermissionsBoundary`]: onNamed<'user' | 'role', Named, void>(
      kind,
      member,
      false,
      async (_input, entity, call, { directory }) => {
        const { boundary: before } = entity.value;
        const policy = before === null ? undefined : await loadPolicy(directory, before);
        if (policy === undefined)
          throw noSuchEntity(`${holder} ${entity.value.name} has no permissions boundary.`);
        const changed = await directory.change(kind, entity, { boundary: null });
        await call.commit(joinChanges(changed, await releasePolicy(directory, before, 'boundaries')));
      },
    ),
  };
}
