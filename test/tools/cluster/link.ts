/** A node's network path to PostgreSQL, which can be cut, lose answers, and lead to another server. */
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';

/** ReadyForQuery, the last message of an answer. It follows the commit. */
const READY = 'Z\0\0\0\x05I';
const WRITES = ['lockholm.commit_group', 'lockholm.log_append', 'lockholm.log_extend'];

export class Link {
  /** The answer to one in so many writes is lost. 0 loses none. */
  loseEvery = 0;
  lostAnswers = 0;
  readonly #server = createServer({ noDelay: true }, (client) => this.#accept(client));
  readonly #target: () => number;
  #writes = 0;
  /** What was sent while the link is cut. Like TCP, the link delivers it late. */
  #held: (() => void)[] | undefined;

  /** `target` returns the port of the primary. */
  constructor(target: () => number) {
    this.#target = target;
  }

  async listen(): Promise<number> {
    await once(this.#server.listen(0, '127.0.0.1').unref(), 'listening');
    return (this.#server.address() as AddressInfo).port;
  }

  /** Neither side gets an error, as when packets are dropped. */
  cut(): void {
    this.#held ??= [];
  }

  repair(): void {
    const held = this.#held ?? [];
    this.#held = undefined;
    for (const deliver of held) deliver();
  }

  #pass(deliver: () => void): void {
    if (this.#held === undefined) deliver();
    else this.#held.push(deliver);
  }

  #accept(client: Socket): void {
    const server = connect({ port: this.#target(), host: '127.0.0.1', noDelay: true });
    let isLosing = false;
    client.on('data', (chunk: Buffer) => {
      if (this.loseEvery > 0 && WRITES.some((name) => chunk.includes(name)))
        isLosing = ++this.#writes % this.loseEvery === 0;
      this.#pass(() => server.write(chunk));
    });
    server.on('data', (chunk: Buffer) => {
      if (!isLosing) return this.#pass(() => client.write(chunk));
      if (chunk.subarray(-READY.length).toString('latin1') !== READY) return;
      this.lostAnswers += 1;
      client.destroy();
    });
    client.on('error', () => undefined).on('close', () => this.#pass(() => server.end()));
    server.on('error', () => undefined).on('close', () => this.#pass(() => client.end()));
  }
}
