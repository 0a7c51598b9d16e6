/**
 * Makes every test of permissions a test of the custody report: a call fails if it is allowed although the
 * bounds are `never` for its caller's account, user or role. `npm test` bundles this module into the API
 * process of every server.
 */
import assert from 'node:assert/strict';
import type { Caller, Target } from '../../src/base/aws/call.ts';
import { fixedKeyValues } from '../../src/kms/index.ts';
import type { KeyTarget } from '../../src/kms/requests/condition-keys.ts';
import {
  accountCallers,
  anonymousCallers,
  entityCallers,
  federatedCallers,
  proxyCallers,
  tokenBearers,
} from '../../src/platform/auth/caller-sets.ts';
import type { OidcProvider, Role, User } from '../../src/platform/auth/directory/entity.ts';
import { CallerPermissions, compileStored, type Permissions } from '../../src/platform/auth/permissions.ts';
import { PolicyAuthorizer } from '../../src/platform/auth/policy-authorizer.ts';
import { principalArnOf } from '../../src/platform/auth/principal-of.ts';
import { bounds, type CallerSet } from '../../src/policy/bounds.ts';
import './skip-quiet-period.ts';

/** Returns the nodes of the custody graph that stand for a caller. */
function nodesOf(caller: Caller, own: Permissions): readonly { callers: CallerSet; own?: Permissions }[] {
  const { type, account, principalId, session, webIdentity } = caller;
  if (type === 'AWSService') return [];
  if (type === 'XksProxy') return [{ callers: proxyCallers(caller.arn) }];
  if (type === 'Anonymous') return [{ callers: anonymousCallers }];
  if (type === 'WebIdentityUser') {
    const provider = { account: caller.arn.split(':')[4], path: '/', name: webIdentity?.provider };
    return [{ callers: tokenBearers(provider as OidcProvider) }];
  }
  const [id] = principalId.split(':');
  const all = { callers: accountCallers(account, (member) => member === id || member === session?.source) };
  if (type === 'FederatedUser' && session?.source)
    return [all, { callers: federatedCallers({ account, id: session.source } as User), own }];
  if (type !== 'IAMUser' && type !== 'AssumedRole') return [all];
  const [, path, name] = /(\/(?:.*\/)?)(.*)/.exec(principalArnOf(caller)) ?? [];
  const entity = { account, id, path, name, ...(type === 'AssumedRole' && { trust: '' }) };
  return [all, { callers: entityCallers(entity as Role), own }];
}

function isPossible(caller: Caller, target: Target, permissions: Permissions, isByGrant: boolean): boolean {
  const { action, resource, policy, account: resourceAccount, policyIsRequired = false } = target;
  const attachment = action.startsWith('kms:') ? 'key' : action.startsWith('sts:') ? 'trust' : 'resource';
  const key = attachment === 'key' ? (target as KeyTarget).subject?.key : undefined;
  const compiled = policy === undefined ? undefined : compileStored(policy, attachment);
  // The report also asks about all objects of a bucket at once.
  const sets = [{ resource }, { resource: resource.replace(/\/.*/s, '/'), isPrefix: true }];
  return nodesOf(caller, permissions).every(({ callers, own }) =>
    sets.every(
      (resources) =>
        bounds(
          { callers, action, ...resources, resourceKeys: key && fixedKeyValues(key) },
          { resourceAccount, policyIsRequired },
          {
            identity: own?.identity,
            boundary: own?.boundary,
            resource: compiled,
            grant: isByGrant ? 'caller' : undefined,
          },
        ).allowed !== 'never',
    ),
  );
}

/** Load tests repeat an action under the same policies. Only this many calls in such a series are checked. */
const MAX_REPEATS = 32;
const series = new Map<string, { readonly inputs: readonly unknown[]; count: number }>();

function isRepeated(
  { arn }: Caller,
  { action, policy }: Target,
  { identity, boundary }: Permissions,
): boolean {
  const inputs = [arn, policy, identity, boundary];
  const last = series.get(action);
  if (last?.inputs.every((input, i) => input === inputs[i])) return ++last.count > MAX_REPEATS;
  series.set(action, { inputs, count: 1 });
  return false;
}

/** The permissions that the authorizer has just loaded. It loads none if a fixed rule decides. */
const loaded: (Permissions | Promise<Permissions>)[] = [];
const { get } = CallerPermissions.prototype;
CallerPermissions.prototype.get = function (caller) {
  loaded[0] = get.call(this, caller);
  return loaded[0];
};

const { authorize } = PolicyAuthorizer.prototype;
PolicyAuthorizer.prototype.authorize = function (call, target) {
  const { caller } = call;
  // The authorizer looks for a grant only if no policy allows the call.
  let isByGrant = false;
  const matchGrant = () => {
    isByGrant = true;
    return target.matchGrant?.(caller);
  };
  loaded.length = 0;
  const pending = authorize.call(this, call, target.matchGrant ? { ...target, matchGrant } : target);
  const [permissions] = loaded;
  if (permissions === undefined) return pending;
  const check = (own: Permissions): void => {
    if (!isRepeated(caller, target, own) && !isPossible(caller, target, own, isByGrant))
      assert.fail(
        `the bounds are "never", but ${target.action} on ${target.resource} was allowed to ${caller.arn}`,
      );
  };
  // A synchronous decision stays synchronous, so that tests run the same paths as the published program.
  if (pending === undefined && !(permissions instanceof Promise)) return check(permissions);
  return Promise.all([permissions, pending]).then(([own]) => check(own));
};
