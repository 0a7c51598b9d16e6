/**
 * Defines an authenticated call, independent of its protocol, and the contract between the request pipeline
 * (`platform/api/`) and the services (`kms/`, ...).
 */

import type { AccountId, Region } from '../ids.ts';
import type { StepBudget } from '../scheduling/step-budget.ts';
import type { JsonObject } from '../text/json.ts';
import type { DecidingStatement } from './decision-text.ts';
import type { StructureShape } from './shape.ts';
import type { AssumeRoleRequest } from './shapes/sts.ts';

/** A person who was authenticated through single sign-on (docs/internals/design.md#single-sign-on). */
export interface SignedInPerson {
  readonly issuer: string;
  /** The claim `sub`. Together with the issuer it identifies the person, whereas a name can be reassigned. */
  readonly subject: string;
  /** The value of the claim that the setting `sign-in-claim` names, at the time of the sign-in. */
  readonly name: string;
}

/**
 * How credentials derive from a person's sign-in: through role sessions alone, or through an access key or
 * the credential of an external key store (XKS) proxy. An application may hold such a key, so its calls are
 * not the person's own.
 */
export type PersonVia = 'sign-in' | 'access-key';

/**
 * The principal that makes a call. Most types are those of AWS. The others are:
 * - `Operator`: a call over the operator's socket.
 * - `AWSService`: Lockholm itself (timers, rotation).
 * - `XksProxy`: the provider that calls an external key store proxy. Its calls are logged in the proxy's
 *   account, but it is not a member of that account.
 * - `HsmMachine`: a tenant's HSM host, which can call only ReportHsmMachine.
 */
export interface Caller {
  readonly type:
    | 'Root'
    | 'IAMUser'
    | 'AssumedRole'
    | 'FederatedUser'
    | 'WebIdentityUser'
    | 'Anonymous'
    | 'Operator'
    | 'AWSService'
    | 'XksProxy'
    | 'HsmMachine';
  readonly account: AccountId;
  readonly arn: string;
  readonly principalId: string;
  readonly accessKeyId?: string;
  /**
   * The id of an access key that the operator created. It is set if the caller uses that key, or credentials
   * that were obtained with it, directly or indirectly. It is `init` for the calls of an init file, a list of
   * API calls that the server runs at startup.
   */
  readonly operatorCredential?: string;
  /** The person who signed in, if the caller's credentials derive from a sign-in, directly or indirectly. */
  readonly person?: SignedInPerson;
  /** Present for temporary credentials. */
  readonly session?: SessionClaims;
  /**
   * The id of the console's sign-in link or session, if the caller used that in place of the credential
   * itself (platform/auth/console-sessions.ts).
   */
  readonly consoleKey?: string;
  /** The id of the database row of `consoleKey`, which is deleted when the user signs out. */
  readonly consoleKeyRow?: string;
  /** The path of a session's role, which the session's ARN omits. The default is `/`. */
  readonly rolePath?: string;
  /** The token of an OpenID Connect provider. Its bearer can only exchange it for a role. */
  readonly webIdentity?: WebIdentity;
  /** The service that calls on the user's behalf, such as `s3.amazonaws.com`. */
  readonly invokedBy?: string;
  /**
   * The value of `aws:SourceArn`: the resource on whose behalf a service calls. Absent if it calls for a
   * user.
   */
  readonly sourceArn?: string;
}

/** The content of a verified web identity token. */
export interface WebIdentity {
  readonly issuer: string;
  /** The issuer without its scheme, which is its name in IAM providers and condition keys. */
  readonly provider: string;
  /** The claim `azp` if the token has it, otherwise the value of `aud` that the IAM provider lists. */
  readonly audience: string;
  readonly subject: string;
  /** The claims that policies can test, keyed by lower-case name. */
  readonly claims: ReadonlyMap<string, NonNullable<ConditionValues>>;
  /** If the token is a person's sign-in: when that sign-in ends, in seconds since the epoch. */
  readonly signInEnds?: number;
  /** The attributes that the issuer sets on the sessions of this token. */
  readonly attributes: SessionAttributes;
  /** The ARNs of the only roles that the token may assume. Absent if the issuer does not limit them. */
  readonly roles?: readonly string[];
}

/** The session tags and the source identity that are requested for a role's session. */
export type SessionAttributes = Pick<AssumeRoleRequest, 'Tags' | 'TransitiveTagKeys' | 'SourceIdentity'>;

/** The claims in the token of a temporary credential (docs/internals/formats/keys.md#session-tokens). */
export interface SessionClaims {
  readonly accessKeyId: string;
  /** The id of the server's key that protects the session token. */
  readonly key: number;
  readonly type: 'Root' | 'IAMUser' | 'AssumedRole' | 'FederatedUser';
  readonly account: AccountId;
  /** The unique id of the role or user behind the session; empty for the account's root. */
  readonly source: string;
  /** The name of the role session or of the federated user. */
  readonly name?: string;
  /** The times of issue and expiry, in seconds since the epoch. */
  readonly issued: number;
  readonly expires: number;
  /**
   * The inline session policies. `managed` refers to the managed session policies. Both are absent if nothing
   * limits the session.
   */
  readonly policies?: readonly string[];
  readonly managed?: readonly string[];
  readonly tags?: readonly { readonly Key: string; readonly Value: string }[];
  /** The keys of the tags that chained sessions inherit. */
  readonly transitive?: readonly string[];
  readonly sourceIdentity?: string;
  /** `operatorCredential` and `person` are inherited from the `Caller` that created the session. */
  readonly operatorCredential?: string;
  readonly person?: SignedInPerson;
  /** Present with `person`: how the session derives from the person's sign-in. */
  readonly personVia?: PersonVia;
  /**
   * Present with `person`: the value of the person's revocation counter when the first session was created.
   * Removing the person raises the counter, which ends the session (platform/auth/people.ts).
   */
  readonly generation?: number;
  /**
   * When the person's sign-in ends, in seconds since the epoch. No session that derives from the sign-in
   * lasts longer. The field is absent if the session was obtained through a long-term access key, unless the
   * person who created that key has been removed: each session from such a key counts as a new sign-in.
   */
  readonly signInEnds?: number;
  /**
   * For a role's session, the principals that led to it, in order: the unique ids of users and roles, the id
   * of an account for its root user, or the ARN of an identity provider (platform/auth/session-origin.ts).
   */
  readonly via?: readonly string[];
  /** Issuer, audience and subject of the web identity token that the session was made for. */
  readonly provider?: string;
  readonly audience?: string;
  readonly subject?: string;
  /** The authentication methods that the token lists. */
  readonly amr?: readonly string[];
  /** Pads the token to the length that the client requested. */
  readonly padding?: string;
}

/** How a request was signed, according to the signature that was verified. */
export interface Signature {
  /** Where the signature is, as a value of the condition key `s3:authType`. */
  readonly type: 'REST-HEADER' | 'REST-QUERY-STRING' | 'POST';
  readonly isVersion2?: true;
  /**
   * The signing time, in milliseconds since the epoch. Signature Version 2 has no signing time, so the value
   * is 0, which makes it older than any age limit.
   */
  readonly time: number;
  /** The hash of the body that the signature covers, or a placeholder such as UNSIGNED-PAYLOAD. */
  readonly payloadHash: string;
}

/** One use of one KMS key, as the audit log records it. */
export interface KeyUse {
  readonly keyArn: string;
  readonly materialId: string;
  /**
   * The HSM session in which `counter` numbers this use. A use in an engine has the session `engine` and the
   * counter 0.
   */
  readonly session: string;
  readonly counter: number;
}

/** The reasons why a call was refused. */
export interface Refusal {
  readonly action: string;
  readonly resource: string;
  /** The kinds of policy in which an Allow was missing. Empty if a statement denied the call. */
  readonly missing: readonly string[];
  /** The statements that denied the call, or would have allowed it under other conditions. */
  readonly statements: readonly DecidingStatement[];
}

/** Details that the operation and the authorizer add to the call's entry in the audit log. */
export interface CallRecord {
  /** Other accounts that own a resource that the call was allowed to use. Each of them gets an event. */
  owners: AccountId[];
  /** The distinct statements that allowed the call. Empty if a built-in rule allowed it. */
  allowedBy: DecidingStatement[];
  refusal: Refusal | undefined;
  resources: string[];
  uses: KeyUse[];
  responseElements: JsonObject | null;
  additionalEventData: JsonObject | null;
  /**
   * Set once a part of the call has taken effect, before its commit. If the call then fails, its event has
   * this as `responseElements`, and no `errorCode`.
   */
  completedPart?: JsonObject;
}

/** Commits database writes together with the call's audit event. See platform/database/contract.ts. */
type Commit<Change> = (change: Change) => Promise<void>;

/**
 * The context of one API call, which the pipeline passes to the operation. `Change` is the type of its
 * writes.
 */
export interface Call<Change = unknown> {
  readonly requestId: string;
  /** The CloudTrail event id, assigned before the call runs. */
  readonly eventId: string;
  /** Milliseconds since the epoch, at arrival. */
  readonly time: number;
  readonly service: string;
  readonly operation: string;
  /** The caller's account, in which resources are looked up unless an ARN names another. */
  readonly account: AccountId;
  readonly region: Region;
  readonly caller: Caller;
  readonly sourceIp: string;
  readonly userAgent: string;
  readonly referer?: string | undefined;
  /**
   * The header `x-lockholm-replaces`: the base64 SHA-256 of the policy that PutKeyPolicy is meant to replace.
   */
  readonly replaces?: string | undefined;
  /** Absent for unsigned requests and internal calls. */
  readonly signature?: Signature | undefined;
  /**
   * The TLS version of the client's connection, such as 1.3: the value of `s3:TlsVersion`. It is 0 if the
   * client uses TLS and its version is unknown; undefined if the connection is not encrypted.
   */
  readonly tlsVersion: string | undefined;
  /**
   * A fixed id for the resource that the call creates. An init file can set it on a server that runs with
   * `--dev`.
   */
  readonly chosenId?: string | undefined;
  /** Whether the call is only authorized, and will not run. It then counts towards no request quota. */
  readonly isSimulated?: boolean;
  readonly record: CallRecord;
  /** The limit on CPU work that all policy decisions of the call share. */
  readonly budget: StepBudget;
  /**
   * Commits a state change and this call's success event in one transaction. This MUST be the last thing that
   * can fail in an operation. It may be called a second time only after it rejected with StoreError
   * `conflict`.
   * @throws ServiceError if the caller has lost its credential or its permission. Nothing is written then.
   */
  readonly commit: Commit<Change>;
  /**
   * Commits a change without an audit event, after the same checks of the caller as `commit`. Use it before a
   * side effect that a later refusal could not undo, such as a write to the volume host.
   */
  readonly commitStep: Commit<Change>;
}

/**
 * The values of a condition key, or undefined if the request does not have the key. Optional properties
 * change how they are compared:
 * - `isOmitted`: the values are the default of a parameter that the request left out. The operator `Null`
 *   finds the key absent, and other operators compare the values.
 * - `otherNames`: further names of a single value, such as the alias by which the request named a key. A
 *   value in a policy matches if it matches any of the names.
 * - `ignoresAsciiCase`: the values are email addresses. The case-sensitive string operators then ignore the
 *   case of ASCII letters, and of no others.
 */
export type ConditionValues =
  | (readonly string[] & {
      readonly isOmitted?: true;
      readonly otherNames?: readonly string[];
      readonly ignoresAsciiCase?: true;
    })
  | undefined;

/**
 * Which principal a KMS grant names: the caller itself, the role or user from which the caller's session was
 * created (`source`), or the caller's account. In the last case, the account's own policies decide.
 */
export type GrantMatch = 'caller' | 'source' | 'account';

/** An action on a resource that must be authorized before an operation runs. */
export interface Target {
  readonly action: string;
  /** Resource ARN, or `*` for actions without one. */
  readonly resource: string;
  /** The account that owns the resource. */
  readonly account: AccountId;
  /** The Region of the resource, if it differs from the Region of the call. */
  readonly region?: Region;
  /** Every authenticated caller is allowed, regardless of policies. */
  readonly needsNoPermission?: true;
  /** The resource's own policy, where it has one. */
  readonly policy?: string | undefined;
  /**
   * Reads `policy` again, so that authorization can be repeated just before the commit. It may be omitted
   * only if a change of the policy makes the commit conflict, which restarts the call.
   */
  readonly currentPolicy?: () => Promise<string | undefined>;
  /** If true, identity policies apply only as far as the resource's policy delegates to them. */
  readonly policyIsRequired?: boolean;
  /**
   * Looks up a condition key of the request or resource by its lower-case name. Values are loaded only when a
   * policy tests them, so the result may be a promise.
   */
  readonly conditions?: (key: string) => ConditionValues | Promise<ConditionValues>;
  /** Looks for a grant that allows the action. It is called only if no policy allows it. */
  readonly matchGrant?: (caller: Caller) => GrantMatch | undefined | Promise<GrantMatch | undefined>;
  /**
   * A phrase, such as `this resource`, that replaces the ARN in a refusal that must not reveal whether the
   * resource exists.
   */
  readonly unnamed?: string;
}

/**
 * One API operation. The pipeline validates the input, calls `resolve`, authorizes its targets, and then
 * calls `run`.
 */
export interface Operation<Input = unknown, Output = unknown, Resolved = unknown, Change = unknown> {
  readonly name: string;
  readonly input: StructureShape;
  /** null where AWS answers 200 with an empty body. */
  readonly output: StructureShape | null;
  readonly readOnly: boolean;
  /**
   * Looks up the resources in the input without checking their state. The pipeline authorizes `targets`
   * before `run`.
   */
  resolve(input: Input, call: Call<Change>): Promise<Resolution<Resolved>> | Resolution<Resolved>;
  run(input: Input, call: Call<Change>, resolved: Resolved): Promise<Output> | Output;
  /** Returns the request parameters as CloudTrail shows them: never plaintext, ciphertext, keys or tokens. */
  audit(input: Input): JsonObject | null;
  /**
   * Returns the input without Lockholm's extensions to AWS's model. Only the returned part is validated and
   * written to the audit log. The argument is decoded, but not validated yet.
   */
  modelled?(input: Input): Input;
  /**
   * Set if the work is too costly to repeat. The pipeline then does not restart the call after a conflict,
   * and `run` MUST retry its commit itself.
   */
  readonly runsOnce?: true;
}

/** The result of `Operation.resolve`: the resources for `run`, and the actions to authorize first. */
export interface Resolution<Resolved> {
  readonly resolved: Resolved;
  readonly targets: readonly Target[];
}

/** An AWS service as the request pipeline sees it: its names and its operations. */
export interface Service {
  /** As in the credential scope: `kms`. */
  readonly name: string;
  /** As in CloudTrail: `kms.amazonaws.com`. */
  readonly eventSource: string;
  /** The service's error codes for failures in the platform. Default: AWS's common codes. */
  readonly faults?: FaultNames;
  /**
   * For each operation that adds data, what happens when the account is at its storage limit. `internal`
   * allows only calls from other services.
   */
  readonly atLimit?: Readonly<Record<string, AtLimit | 'internal'>>;
  readonly operations: ReadonlyMap<string, Operation>;
}

/**
 * The handling of a call that adds data while the account is at its storage limit or the disk is full. With
 * `overdraft`, the call is charged to a small daily allowance of the account
 * (docs/internals/design.md#storage-quotas).
 */
export type AtLimit = 'refused' | 'overdraft' | 'allowed';

/** A service's codes for the errors that the platform raises. */
export interface FaultNames {
  readonly quota: string;
  readonly internal: string;
  readonly unavailable: string;
}
