/**
 * Supplies the values of condition keys when a policy is evaluated for a request. The global keys are defined
 * here, by lower-case name, and each value is computed only if a policy uses it. Source: IAM user guide, "AWS
 * global condition context keys".
 */
import type { Call, ConditionValues, Target } from '@lockholm/base/aws/call';
import { accountInArn } from '@lockholm/base/ids';
import type { Context } from '@lockholm/policy/pattern';
import { entityArn } from './directory/entity.ts';
import { principalArnOf } from './principal-of.ts';

type Value = (call: Call<never>, target: Target) => string | undefined;

const seconds = (milliseconds: number): string => new Date(milliseconds).toISOString().replace(/\.\d+/, '');

/** Limits a condition key to the actions of one service, given by a prefix such as `s3:`. */
const only =
  (prefix: string, value: Value): Value =>
  (call, target) =>
    target.action.startsWith(prefix) ? value(call, target) : undefined;

const serviceName: Value = ({ caller }) => (caller.type === 'AWSService' ? caller.principalId : undefined);

/**
 * Returns the caller's account. Web identities and the callers of an external key store (XKS) proxy have no
 * account, although an account has registered their issuer or proxy.
 */
const principalAccount: Value = ({ caller }) =>
  caller.type === 'WebIdentityUser' || caller.type === 'XksProxy' ? undefined : caller.account;

const federatedProvider: Value = ({ caller: { account, session, webIdentity } }) => {
  const name = (session ?? webIdentity)?.provider;
  return name === undefined ? undefined : entityArn('oidc-provider', { account, path: '/', name });
};

const globalKeys: Readonly<Record<string, Value>> = {
  'aws:currenttime': ({ time }) => seconds(time),
  'aws:epochtime': ({ time }) => String(Math.floor(time / 1000)),
  'aws:sourceip': ({ caller, sourceIp }) => (caller.invokedBy === undefined ? sourceIp : undefined),
  'aws:securetransport': ({ tlsVersion }) => String(tlsVersion !== undefined),
  's3:tlsversion': only('s3:', ({ tlsVersion }) => tlsVersion),
  's3:authtype': only('s3:', ({ signature }) => signature?.type),
  's3:signatureversion': only(
    's3:',
    ({ signature }) => signature && (signature.isVersion2 ? 'AWS' : 'AWS4-HMAC-SHA256'),
  ),
  's3:signatureage': only(
    's3:',
    ({ signature, time }) => signature && String(Math.max(0, time - signature.time)),
  ),
  's3:x-amz-content-sha256': only('s3:', ({ signature }) => signature?.payloadHash),
  'aws:referer': ({ referer }) => referer,
  'aws:sourcearn': ({ caller }) => caller.sourceArn,
  'aws:sourceaccount': ({ caller }) => accountInArn(caller.sourceArn ?? '') || undefined,
  'aws:principalservicename': serviceName,
  'aws:principalservicenameslist': serviceName,
  'aws:useragent': ({ userAgent }) => userAgent || undefined,
  'aws:requestedregion': ({ region }, target) => target.region ?? region,
  'aws:resourceaccount': (_call, { account }) => account,
  's3:resourceaccount': (_call, { account }) => account,
  'aws:principalaccount': principalAccount,
  'aws:principalarn': ({ caller }) => (isUnsigned(caller) ? undefined : principalArnOf(caller) || undefined),
  'aws:principaltype': ({ caller }) => principalTypes[caller.type],
  'aws:principalisawsservice': ({ caller }) =>
    isUnsigned(caller) ? undefined : String(caller.type === 'AWSService'),
  'aws:userid': ({ caller }) => caller.principalId,
  'aws:username': ({ caller }) =>
    caller.type === 'IAMUser' ? caller.arn.slice(caller.arn.lastIndexOf('/') + 1) : undefined,
  'aws:tokenissuetime': ({ caller }) =>
    caller.session === undefined ? undefined : seconds(caller.session.issued * 1000),
  // MFA is not supported. As on AWS, the key is present only for temporary credentials.
  'aws:multifactorauthpresent': ({ caller }) => (caller.session === undefined ? undefined : 'false'),
  'aws:sourceidentity': ({ caller }) => caller.session?.sourceIdentity,
  'aws:federatedprovider': federatedProvider,
  'aws:viaawsservice': ({ caller }) => String(caller.invokedBy !== undefined),
  'aws:calledviafirst': ({ caller }) => caller.invokedBy,
  'aws:calledvialast': ({ caller }) => caller.invokedBy,
  'aws:calledvia': ({ caller }) => caller.invokedBy,
  'kms:calleraccount': principalAccount,
  'kms:grantisforawsresource': ({ caller }) => String(caller.invokedBy !== undefined),
  'kms:viaservice': viaService,
};
const globals: ReadonlyMap<string, Value> = new Map(Object.entries(globalKeys));

const principalTypes: Readonly<Record<Call['caller']['type'], string>> = {
  Root: 'Account',
  IAMUser: 'User',
  AssumedRole: 'AssumedRole',
  FederatedUser: 'FederatedUser',
  WebIdentityUser: 'WebIdentityUser',
  Anonymous: 'Anonymous',
  Operator: 'Operator',
  AWSService: 'AWSService',
  XksProxy: 'XksProxy',
  HsmMachine: 'HsmMachine',
};

/** Whether the request has no AWS credentials, as when it exchanges a web identity token. */
const isUnsigned = ({ type }: Call['caller']): boolean => type === 'WebIdentityUser' || type === 'Anonymous';

const PRINCIPAL_TAG = 'aws:principaltag/';

/**
 * Interrupts an evaluation that needs a value from the database. The authorizer awaits `value` and evaluates
 * again.
 */
export class ValueIsPending extends Error {
  readonly key: string;
  readonly value: Promise<ConditionValues>;
  constructor(key: string, value: Promise<ConditionValues>) {
    super(`the value of ${key} must be read`);
    this.key = key;
    this.value = value;
  }
}

/**
 * Returns a request's condition values. `get` throws ValueIsPending for a stored value that is not in `read`
 * yet.
 */
export const requestContext = (
  call: Call<never>,
  target: Target,
  tags: ReadonlyMap<string, string>,
  read: ReadonlyMap<string, ConditionValues>,
): Context => ({
  get(key) {
    const known = globals.get(key);
    if (known !== undefined) return listOf(known(call, target));
    if (key.startsWith(PRINCIPAL_TAG)) return listOf(tags.get(key.slice(PRINCIPAL_TAG.length)));
    if (read.has(key)) return read.get(key);
    const ofProvider = valueOfProvider(call.caller, key);
    if (ofProvider !== undefined) return ofProvider;
    const value = target.conditions?.(key);
    if (value instanceof Promise) throw new ValueIsPending(key, value);
    return value;
  },
});

/**
 * Returns a claim that the session retains from its web identity token, for a key such as
 * `token.example.com:sub`.
 */
function valueOfProvider({ session }: Call['caller'], key: string): ConditionValues {
  const { provider, audience, subject, amr } = session ?? {};
  if (provider === undefined) return undefined;
  const issuer = provider.toLowerCase();
  if (key === `${issuer}:aud`) return listOf(audience);
  if (key === `${issuer}:amr`) return amr;
  return key === `${issuer}:sub` ? listOf(subject) : undefined;
}

const listOf = (value: string | undefined): readonly string[] | undefined =>
  value === undefined ? undefined : [value];

/** Returns the value of `kms:ViaService`, or undefined if no service calls on the caller's behalf. */
export function viaService({ caller, region }: Pick<Call, 'caller' | 'region'>): string | undefined {
  return caller.invokedBy?.replace('.amazonaws.com', `.${region}.amazonaws.com`);
}
