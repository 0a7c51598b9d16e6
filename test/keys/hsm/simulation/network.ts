/**
 * Connections between simulated HSMs. Bytes arrive in order, but only when the simulation delivers them. The
 * ends exchange their real certificates instead of running TLS, which would cost most of a seed's time.
 */
import crypto from 'node:crypto';
import { Socket } from 'node:net';
import tls from 'node:tls';
import { splitChain } from '../../../../src/keys/hsm/protocol/chain.ts';
import { replaceBuiltin } from '../../../support/replace-builtin.ts';

const MAX_CACHED_CERTIFICATES = 200;
/** A larger write arrives in pieces of this size, and completes only when the other end has read them. */
const SOCKET_BUFFER = 64 * 1024;

/** A function completes the other end's write. */
type Input = Buffer | 'handshake' | 'close' | (() => void);

interface ShownCertificate {
  readonly raw: Buffer;
  readonly issuerCertificate: ShownCertificate | undefined;
}

/** One end of a connection. It has the methods of a TLSSocket that members use. */
export class Endpoint extends Socket {
  /** What is on its way to this end. */
  readonly #inbox: Input[] = [];
  #other: Endpoint | undefined;
  #shown = '';

  static pair(): readonly [Endpoint, Endpoint] {
    const [one, other] = [new Endpoint(), new Endpoint()];
    one.#other = other;
    other.#other = one;
    return [one, other];
  }

  get hasInput(): boolean {
    const [next] = this.#inbox;
    return !this.destroyed && next !== undefined && !(next instanceof Buffer && this.isPaused());
  }

  /** Delivers the oldest input. */
  deliver(): void {
    const next = this.#inbox.shift();
    if (next === 'close') this.destroy();
    else if (typeof next === 'function') next();
    else if (next !== 'handshake') this.push(next);
    else for (const event of ['secure', 'secureConnect']) this.emit(event);
  }

  /** Discards what is on its way to this end, and everything that it sends later. */
  cut(): void {
    this.#inbox.splice(0, this.#inbox.length, 'close');
    this.#other = undefined;
  }

  /** Discards everything that this end sends from now on. What it has sent may still arrive. */
  hangUp(): void {
    this.#send('close');
    this.#other = undefined;
  }

  beginHandshake(certificate: string): this {
    if (this.#other !== undefined) this.#other.#shown = certificate;
    this.#send('handshake');
    return this;
  }

  getPeerCertificate(): ShownCertificate | undefined {
    return splitChain(this.#shown).reduceRight<ShownCertificate | undefined>(
      (issuerCertificate, pem) => ({
        raw: Buffer.from(pem.replace(/-----[A-Z ]+-----/g, ''), 'base64'),
        issuerCertificate,
      }),
      undefined,
    );
  }

  override _read(): void {
    // `deliver` pushes the input.
  }

  override _write(chunk: Buffer, _: BufferEncoding, done: () => void): void {
    this.#transmit(Buffer.from(chunk), done);
  }

  override _writev(chunks: readonly { readonly chunk: Buffer }[], done: () => void): void {
    this.#transmit(Buffer.concat(chunks.map(({ chunk }) => chunk)), done);
  }

  override _final(done: () => void): void {
    done();
  }

  override _destroy(_: Error | null, done: (error: null) => void): void {
    this.hangUp();
    done(null);
    process.nextTick(() => this.emit('close'));
  }

  #transmit(bytes: Buffer, done: () => void): void {
    for (let at = 0; at < bytes.length; at += SOCKET_BUFFER)
      this.#send(bytes.subarray(at, at + SOCKET_BUFFER));
    if (bytes.length > SOCKET_BUFFER) this.#send(done);
    else done();
  }

  #send(input: Input): void {
    if (this.#other !== undefined) this.#other.#inbox.push(input);
  }
}

/** Parses each certificate only once, until the result is disposed of. Every handshake would repeat that. */
export function useCertificateCache(): Disposable {
  const parsed = new Map<string, crypto.X509Certificate>();
  const cached = new Proxy(crypto.X509Certificate, {
    construct(Certificate, [encoded]: [string | Buffer]) {
      const name = encoded.toString('latin1');
      if (parsed.size === MAX_CACHED_CERTIFICATES) parsed.clear();
      const certificate = parsed.get(name) ?? new Certificate(encoded);
      parsed.set(name, certificate);
      return certificate;
    },
  });
  return replaceBuiltin(crypto, 'X509Certificate', cached);
}

/** Makes `node:tls` hand Endpoints back unencrypted, until the result is disposed of. */
export function useSimulatedTls(): Disposable {
  const stack = new DisposableStack();
  function accept(socket: Endpoint, { cert }: { readonly cert: string }): Endpoint {
    return socket.beginHandshake(cert);
  }
  const connect = (options: { readonly socket: Endpoint; readonly cert: string }) =>
    accept(options.socket, options);
  stack.use(replaceBuiltin(tls, 'TLSSocket', accept));
  stack.use(replaceBuiltin(tls, 'connect', connect));
  return stack;
}
