/**
 * Preloaded into the front of a test server (`checksBounds` in server.ts). A call fails if it is allowed although the
 * bounds are `never` for its caller's account, user or role.
 */
import assert from 'node:assert/strict';
import type { Call, Caller, Target } from '../../src/core/call.ts';
import {
  accountCallers,
  anonymousCallers,
  entityCallers,
  tokenBearers,
} from '../../src/platform/auth/caller-sets.ts';
import type { OidcProvider, Role } from '../../src/platform/auth/directory/entity.ts';
import { CallerPermissions, compileStored, type Permissions } from '../../src/platform/auth/permissions.ts';
import { bounds, type CallerSet } from '../../src/platform/auth/policy/bounds.ts';
import { PolicyAuthorizer } from '../../src/platform/auth/policy-authorizer.ts';
import { principalArnOf } from '../../src/platform/auth/principal-of.ts';
import type { KeyTarget } from '../../src/services/kms/handler.ts';
import { fixedKeyValues } from '../../src/services/kms/index.ts';

/** Returns the nodes of the custody graph that stand for a caller. */
function nodesOf(caller: Caller, own: Permissions): readonly { callers: CallerSet; own?: Permissions }[] {
  const { type, account, principalId, session, webIdentity } = caller;
  if (type === 'AWSService') return [];
  if (type === 'Anonymous') return [{ callers: anonymousCallers }];
  if (type === 'WebIdentityUser') {
    const provider = { account: caller.arn.split(':')[4], path: '/', name: webIdentity?.provider };
    return [{ callers: tokenBearers(provider as OidcProvider) }];
  }
  const [id] = principalId.split(':');
  const all = { callers: accountCallers(account, (member) => member === id || member === session?.source) };
  if (type !== 'IAMUser' && type !== 'AssumedRole') return [all];
  const [, path, name] = /(\/(?:.*\/)?)(.*)/.exec(principalArnOf(caller)) ?? [];
  const entity = { account, id, path, name, ...(type === 'AssumedRole' && { trust: '' }) };
  return [all, { callers: entityCallers(entity as Role), own }];
}

function assertPossible(
  { caller }: Call<never>,
  target: Target,
  permissions: Permissions,
  isByGrant: boolean,
): void {
  const { action, resource, policy, account: resourceAccount, policyIsRequired = false } = target;
  const attachment = action.startsWith('kms:') ? 'key' : action.startsWith('sts:') ? 'trust' : 'resource';
  const key = attachment === 'key' ? (target as KeyTarget).subject?.key : undefined;
  const compiled = policy === undefined ? undefined : compileStored(policy, attachment);
  // The report also asks about all objects of a bucket at once.
  const sets = [{ resource }, { resource: resource.replace(/\/.*/s, '/'), isPrefix: true }];
  for (const { callers, own } of nodesOf(caller, permissions))
    for (const resources of sets) {
      const { allowed } = bounds(
        { callers, action, ...resources, resourceKeys: key && fixedKeyValues(key) },
        { resourceAccount, policyIsRequired },
        {
          identity: own?.identity,
          boundary: own?.boundary,
          resource: compiled,
          grant: isByGrant ? 'caller' : undefined,
        },
      );
      assert.notEqual(allowed, 'never', `${action} on ${resource} was allowed to ${caller.arn}`);
    }
}

/** What the authorizer has just loaded. It loads nothing if a fixed rule decides. */
const loaded: (Permissions | Promise<Permissions>)[] = [];
const { get } = CallerPermissions.prototype;
CallerPermissions.prototype.get = function (caller) {
  loaded[0] = get.call(this, caller);
  return loaded[0];
};

const { authorize } = PolicyAuthorizer.prototype;
PolicyAuthorizer.prototype.authorize = function (call, target) {
  loaded.length = 0;
  const pending = authorize.call(this, call, target);
  const [permissions] = loaded;
  if (permissions === undefined) return pending;
  return Promise.all([permissions, pending]).then(async ([own]) =>
    assertPossible(call, target, own, (await target.matchGrant?.(call.caller)) !== undefined),
  );
};

process.stderr.write('bounds are checked\n');
