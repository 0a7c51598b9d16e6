/**
 * Helpers that define a function of the PKCS #11 bridge, which forwards an application's calls to an HSM
 * cluster. A definition has the function's number in p11-kit's RPC protocol, its arguments and its results.
 */
import type { Application, Session } from '../application.ts';
import type { ResultName } from '../errors.ts';
import { type Argument, number, type Returned } from '../rpc/values.ts';

export interface Pkcs11Function {
  readonly id: number;
  readonly takes: readonly Argument<unknown>[];
  readonly returns: readonly Returned<unknown>[];
  /**
   * Calls with the same queue run one at a time. With `session`, each session (the first argument) has a
   * queue. `login` is one queue for all calls that can change the login. Calls with `none` never wait.
   */
  readonly queue: 'session' | 'login' | 'none';
  /** The return value if the HSM does not find an object. Default: CKR_OBJECT_HANDLE_INVALID. */
  readonly notFound?: ResultName;
  /** Throws or rejects with CallError or HsmError. */
  run(application: Application, ...values: unknown[]): unknown;
}

type Values<List> = {
  -readonly [I in keyof List]: List[I] extends Argument<infer T> ? T : never;
};
type Results<List> = { readonly [I in keyof List]: List[I] extends Returned<infer T> ? T : never };
/** `[never]` makes the compiler infer a tuple for the returned array. */
type Outcome<List> = Results<List> | [never] | (List extends readonly [] ? unknown : never);

/** Defines a function whose `run` gets a `Subject` before its arguments. */
type Definer<Subject> = <
  const Takes extends readonly Argument<unknown>[],
  const Returns extends readonly Returned<unknown>[],
>(
  id: number,
  takes: Takes,
  returns: Returns,
  run: (subject: Subject, ...values: Values<Takes>) => Outcome<Returns> | Promise<Outcome<Returns>>,
) => Pkcs11Function;

export const define: Definer<Application> = (id, takes, returns, run) => ({
  id,
  takes,
  returns,
  queue: 'none',
  run: run as Pkcs11Function['run'],
});

/** Like `define`, for a function whose first argument is a session. */
export const inSession: Definer<Session> = (id, takes, returns, run) => ({
  id,
  takes: [number, ...takes],
  returns,
  queue: 'session',
  run: (application, session, ...values) =>
    run(application.session(session as number), ...(values as Values<typeof takes>)),
});

export const changingLogin = (defined: Pkcs11Function): Pkcs11Function => ({ ...defined, queue: 'login' });

/** Marks a function that takes key handles, so that a missing object is reported as an invalid key handle. */
export const withKey = (
  defined: Pkcs11Function,
  notFound: ResultName = 'CKR_KEY_HANDLE_INVALID',
): Pkcs11Function => ({ ...defined, notFound });
