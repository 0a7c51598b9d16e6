/**
 * Serves the clients of an HSM. The host accepts their sockets, but TLS terminates here, inside the HSM.
 * Otherwise the host would see passwords and plaintext.
 *
 * Each connection has at most one login, which ends when the connection closes. Before a request is decoded,
 * `#admit` checks that the HSM's state and the user's role allow it (protocol/messages.ts). Connections
 * without a login are limited in number, frame size and idle time, so that they cannot crowd out the users.
 */

import { createSecretKey, type KeyObject } from 'node:crypto';
import type { Socket } from 'node:net';
import { createSecureContext, type SecureContext, TLSSocket } from 'node:tls';
import { ConnectionLimit, sourceOf } from '@lockholm/base/net/connection-limit';
import { LISTENER_GROUPS } from '@lockholm/base/net/tls-options';
import { MAX_FRAME } from '@lockholm/base/wire/frames';
import { type Handlers, routesOf } from '@lockholm/base/wire/link';
import { errorOrigin, type Log } from '@lockholm/base/wire/process-log';
import { AES_KEY_SIZE } from './aes-key.ts';
import { keyFingerprint, spkiOfKey } from './certificates.ts';
import { RsaGenerator } from './objects/generate.ts';
import { clusterOperations } from './operations/cluster.ts';
import { withGuard } from './operations/guards.ts';
import { keyOperations } from './operations/keys.ts';
import { mechanismOperations } from './operations/mechanisms.ts';
import { objectOperations } from './operations/objects.ts';
import {
  type Hsm,
  keyStoreMessages,
  type Operations,
  refusalOpcodes,
  removals,
} from './operations/operation.ts';
import { quorumOperations } from './operations/quorum.ts';
import { useOperations } from './operations/use.ts';
import { userOperations } from './operations/users.ts';
import { NOT_LOGGED_IN } from './protocol/error-details.ts';
import { HsmError } from './protocol/errors.ts';
import { HsmLink } from './protocol/link.ts';
import {
  ALPN,
  FIRST_APPLICATION_CODE,
  MAX_FRAME_BEFORE_LOGIN,
  type MessageName,
  messages,
  type ReplyOf,
  type RequestOf,
} from './protocol/messages.ts';
import { HANDLE, hsmStates, MAX_SESSIONS, userRoles } from './protocol/values.ts';
import { Scheduler } from './scheduler.ts';
import type { HsmStateMachine } from './state-machine.ts';
import type { TlsIdentity } from './tls-identity.ts';
import { CodeProof } from './unlock/code-proof.ts';
import { lockedParts } from './unlock/open-store.ts';
import type { Session } from './users/sessions.ts';
import type { HsmCaller } from './users/users.ts';

/** The messages that need no login. */
const beforeLogin = [
  'info',
  'beginUnlock',
  'finishUnlock',
  'activate',
  'beginCodeProof',
  'finishCodeProof',
  'login',
  'logout',
] as const satisfies MessageName[];
/** The messages that are allowed on a connection that was made while the HSM was locked. */
const whileLocked: readonly (MessageName | undefined)[] = ['info', 'beginUnlock', 'finishUnlock'];
type BeforeLogin = (typeof beforeLogin)[number];
type AfterLogin = Exclude<MessageName, BeforeLogin>;
type Run = (request: unknown, session: Session) => unknown;

const HANDSHAKE_MS = 10_000;
/** The idle timeout of a connection that has not logged in. */
const IDLE_MS = 15_000;
/**
 * The limit on unauthenticated connections, which do not count towards the limit of 900 logged-in sessions.
 */
const UNAUTHENTICATED = 256;
const UNAUTHENTICATED_PER_SOURCE = 64;
/** The time for sending pending replies before a halted HSM closes its connections. */
const CLOSE_MS = 50;
const byCode: ReadonlyMap<number, MessageName> = new Map(
  Object.entries(messages).map(([name, { code }]) => [code, name as MessageName]),
);

/**
 * Serves the sockets that the host accepts: limits their number, authorizes each request and dispatches it.
 */
export class ClientConnections {
  readonly #machine: HsmStateMachine;
  readonly #log: Log;
  readonly #open = new Set<TLSSocket>();
  readonly #limit = new ConnectionLimit<TLSSocket>({
    total: MAX_SESSIONS + UNAUTHENTICATED,
    unauthenticated: UNAUTHENTICATED,
    perSource: MAX_SESSIONS + UNAUTHENTICATED,
    unauthenticatedPerSource: UNAUTHENTICATED_PER_SOURCE,
  });
  readonly #scheduler = new Scheduler();
  readonly #rsa = new RsaGenerator(() => this.#scheduler.isKeyStoreBusy);
  #tls: { readonly use: TlsIdentity['use']; readonly context: SecureContext } | undefined;
  /** The cached request handlers, and the unlocked HSM for which they were built. */
  #built: { readonly for: Hsm; readonly operations: Operations<AfterLogin> } | undefined;
  #isPaused = false;

  constructor(machine: HsmStateMachine, log: Log) {
    this.#machine = machine;
    this.#log = log;
  }

  /**
   * Must be called after each state change, which may change the TLS identity. If the HSM is halted or
   * zeroized, closes all connections.
   */
  refresh(): void {
    this.#tls = undefined;
    if (this.#machine.state === 'halted' || this.#machine.state === 'zeroized') {
      const before = [...this.#open];
      // Wait until pending replies are sent.
      setTimeout(() => {
        for (const socket of before) socket.destroySoon();
      }, CLOSE_MS).unref();
    }
  }

  /** Pauses or resumes clients. A pause closes all connections and refuses new ones. */
  setPaused(isPaused: boolean): void {
    this.#isPaused = isPaused;
    if (isPaused) for (const socket of this.#open) socket.destroy();
  }

  attach(socket: Socket): void {
    const { remoteAddress } = socket;
    // The client may have closed the connection before it was passed to this process.
    if (remoteAddress === undefined || this.#isPaused) {
      socket.destroy();
      return;
    }
    const source = sourceOf(remoteAddress);
    const { use, context } = this.#tlsContext();
    const secured = new TLSSocket(socket, {
      isServer: true,
      secureContext: context,
      ALPNProtocols: [ALPN],
    });
    if (!this.#limit.add(secured, source)) return;
    this.#open.add(secured);
    const timer = setTimeout(() => secured.destroy(), HANDSHAKE_MS).unref();
    // The client notices a failed handshake itself.
    const failed = (): void => void secured.destroy();
    secured.on('error', failed);
    secured.once('close', () => {
      clearTimeout(timer);
      this.#open.delete(secured);
      this.#limit.remove(secured);
    });
    secured.once('secure', () => {
      clearTimeout(timer);
      this.#serve(secured, source, use);
      secured.off('error', failed);
    });
  }

  #tlsContext(): { readonly use: TlsIdentity['use']; readonly context: SecureContext } {
    if (this.#tls !== undefined) return this.#tls;
    const { key, chain, use } = this.#machine.tlsIdentity();
    const pem = key.export({ type: 'pkcs8', format: 'pem' });
    const context = createSecureContext({
      key: pem,
      cert: chain,
      minVersion: 'TLSv1.3',
      ecdhCurve: LISTENER_GROUPS,
    });
    this.#tls = { use, context };
    return this.#tls;
  }

  #serve(socket: TLSSocket, source: string, use: TlsIdentity['use']): void {
    const machine = this.#machine;
    let session: Session | undefined;
    const proof = new CodeProof();
    const idle = setTimeout(() => {
      if (session !== undefined) return;
      if (link.inFlight > 0) idle.refresh();
      else link.close();
    }, IDLE_MS).unref();
    /** Ends the session. The connection then counts as unauthenticated again. */
    const forget = (): void => {
      if (session === undefined) return;
      machine.sessions.remove(session);
      session = undefined;
      if (socket.destroyed) return;
      this.#limit.remove(socket);
      this.#limit.add(socket, source);
      idle.refresh();
    };
    const admit = (code: number): void => {
      if (session === undefined) idle.refresh();
      this.#admit(byCode.get(code), use, session);
    };
    // The handlers of the messages that need no login.
    const first: Pick<Handlers<typeof messages>, BeforeLogin> = {
      info: () => this.#info(session !== undefined),
      beginUnlock: () => ({ locked: lockedParts(machine.backups.received, machine.facts) }),
      finishUnlock: async ({ key: raw }) => {
        const key = storageKeyOf(raw);
        await machine.finishUnlock(key);
        return {};
      },
      activate: async ({ user, password }) => ({
        unlockCode: await machine.activate(user, password),
        clusterKey: keyFingerprint(machine.unlocked.hsm.cluster.key),
      }),
      beginCodeProof: () => ({ wraps: proof.begin(machine.active.hsm.cluster) }),
      finishCodeProof: ({ proof: given }) => {
        proof.finish(given);
        return {};
      },
      login: async (request) => {
        if (session !== undefined) throw new HsmError('state', 'this connection is already logged in');
        const caller = { source, hasUnlockCode: proof.isProven };
        const begun = await this.#login(request, caller, socket, forget);
        // The connection may have been closed, or have logged in, while the password was checked.
        if (link.closed || session !== undefined) {
          machine.sessions.remove(begun);
          throw new HsmError('state', 'this connection is closed or already logged in');
        }
        session = begun;
        return { role: userRoles.indexOf(begun.role), session: machine.session };
      },
      logout: () => {
        const user = session?.user ?? '';
        forget();
        machine.audit?.write('LOGOUT', { user });
        return {};
      },
    };
    const loggedIn = (): Session => {
      if (session === undefined) throw notLoggedIn();
      return session;
    };
    const handlers = { ...first, ...this.#afterLogin(loggedIn) } as Handlers<typeof messages>;
    const link = new HsmLink(
      socket,
      {},
      {
        routes: routesOf(messages, handlers),
        admit,
        maxFrame: () => (session === undefined ? MAX_FRAME_BEFORE_LOGIN : MAX_FRAME),
        failed: (error) => this.#log('request-failed', errorOrigin(error)),
        pauseWhenBlocked: true,
        reuseBuffer: true,
        closed: () => {
          forget();
          clearTimeout(idle);
        },
      },
    );
  }

  /**
   * Throws `state` or `not-allowed` unless the HSM's state, the connection and the user's role allow the
   * message.
   */
  #admit(name: MessageName | undefined, use: TlsIdentity['use'], session: Session | undefined): void {
    if (name === undefined) return;
    const { who, when } = messages[name];
    const { state } = this.#machine;
    if (when !== 'any' && state !== when) throw new HsmError('state', `the HSM is ${state}`);
    if (use === 'locked' && !whileLocked.includes(name))
      throw new HsmError('state', 'this connection was made while the HSM was locked: connect again');
    if (who === 'anyone') return;
    if (session === undefined) throw notLoggedIn();
    if (who !== 'user' && session.role !== who)
      throw new HsmError(
        'not-allowed',
        `this is for ${who === 'admin' ? 'administrators' : 'crypto users'} only`,
      );
  }

  #info(hasLogin: boolean): ReplyOf<'info'> {
    const { place, state, mode, reason, session, identity } = this.#machine;
    return {
      ...place,
      state: hsmStates.indexOf(state),
      mode,
      reason,
      session,
      identity: spkiOfKey(identity),
      generation: hasLogin ? (this.#machine.facts?.generation ?? 0) : 0,
    };
  }

  async #login(
    { user, password, alone }: RequestOf<'login'>,
    caller: HsmCaller,
    socket: TLSSocket,
    end: () => void,
  ): Promise<Session> {
    const { hsm, users } = this.#machine.unlocked;
    const { role, version } = await users.authenticate(user, password, caller);
    const { sessions } = this.#machine;
    // The HSM may have been locked or halted while the password was checked.
    if (this.#machine.unlocked.hsm !== hsm) throw new HsmError('state', `the HSM is ${this.#machine.state}`);
    if (alone && sessions.count(user) > 0)
      throw new HsmError('user-logged-in', `user ${user} is logged in elsewhere`);
    if (sessions.size >= MAX_SESSIONS) throw new HsmError('busy', `${MAX_SESSIONS} clients are logged in`);
    this.#limit.authenticate(socket);
    const session: Session = { user, role: userRoles[role] ?? 'appliance', version, objects: new Map(), end };
    hsm.audit.write('LOGIN', { user });
    sessions.add(session);
    return session;
  }

  /**
   * Returns the handlers that require a login. Operations that are audited on success are also audited on
   * failure.
   */
  #afterLogin(loggedIn: () => Session): Pick<Handlers<typeof messages>, AfterLogin> {
    const handlers: Record<string, (request: unknown) => unknown> = {};
    for (const name of byCode.values()) {
      if (beforeLogin.some((each) => each === name)) continue;
      const opcode = refusalOpcodes[name];
      const unguarded: Run = (request, session) =>
        (this.#operations()[name as AfterLogin] as Run)(request, session);
      const run = withGuard(name, () => this.#machine.unlocked, unguarded);
      const audited: Run =
        opcode === undefined ? run : (request, session) => this.#audited(opcode, run, request, session);
      const isForKeyStore = keyStoreMessages.includes(name);
      const isForApplication = messages[name].code >= FIRST_APPLICATION_CODE;
      handlers[name] = (request) => {
        const session = loggedIn();
        if (isForKeyStore) this.#scheduler.noteKeyStoreCall();
        if (!isForApplication) return audited(request, session);
        return this.#scheduler.run(session, request, (copy) => {
          this.#machine.sessions.requireOpen(session);
          return audited(copy, session);
        });
      };
    }
    return handlers as unknown as Pick<Handlers<typeof messages>, AfterLogin>;
  }

  async #audited(
    opcode: NonNullable<(typeof refusalOpcodes)[MessageName]>,
    run: Run,
    request: unknown,
    session: Session,
  ): Promise<unknown> {
    const { user } = session;
    try {
      // Only operations that remove something are allowed on a full disk.
      if (!removals.includes(opcode)) this.#machine.unlocked.hsm.vault.store.requireSpace();
      return await run(request, session);
    } catch (error) {
      const result = error instanceof HsmError ? error.code : 'internal';
      const { handle } = request as { handle?: string };
      const key = handle !== undefined && HANDLE.test(handle) ? { key: handle } : {};
      // If the HSM has dropped its keys meanwhile, this writes nothing; the audit log already has the reason.
      this.#machine.audit?.note(opcode, { user, result, ...key });
      throw error;
    }
  }

  #operations(): Operations<AfterLogin> {
    const hsm = this.#machine.unlocked;
    if (this.#built?.for !== hsm) {
      const hooks = {
        clusterChanged: () => this.#machine.clusterChanged(),
        zeroize: (why: string) => this.#machine.zeroize(why),
      };
      const operations = {
        ...userOperations(hsm),
        ...clusterOperations(hsm, hooks),
        ...quorumOperations(hsm),
        ...keyOperations(hsm),
        ...useOperations(hsm),
        ...objectOperations(hsm, this.#rsa),
        ...mechanismOperations(hsm),
      };
      this.#built = { for: hsm, operations };
    }
    return this.#built.operations;
  }
}

/**
 * Imports a storage key (the key that encrypts the HSM's files) and erases `raw`. Throws `refused` if its
 * length is wrong.
 */
function storageKeyOf(raw: Uint8Array): KeyObject {
  if (raw.length !== AES_KEY_SIZE) throw new HsmError('refused', 'a storage key has 32 bytes');
  const key = createSecretKey(raw);
  raw.fill(0);
  return key;
}

const notLoggedIn = (): HsmError => new HsmError('not-allowed', NOT_LOGGED_IN);
