/**
 * Real SQLite stores on threads that are reused, because starting a thread costs more than most tests. A
 * thread serves one store at a time, and is reused only if that store was closed without an error.
 */
import { pathToFileURL } from 'node:url';
import { MessageChannel, type MessagePort, Worker } from 'node:worker_threads';
import { programFile } from '../../src/base/program-file.ts';
import { KEEP_CHANGES } from '../../src/platform/database/contract.ts';
import { Channel } from '../../src/platform/database/sqlite/channel.ts';
import { Integrity } from '../../src/platform/database/sqlite/integrity.ts';
import type {
  OperationName,
  Operations,
  WorkerOptions,
} from '../../src/platform/database/sqlite/messages.ts';
import { type SqliteOptions, SqliteStore } from '../../src/platform/database/sqlite/store.ts';

const idle: StoreThread[] = [];

class StoreThread extends Worker {
  readonly #control: MessagePort;
  isReusable = false;

  constructor() {
    const { port1, port2: control } = new MessageChannel();
    const entryPoint = pathToFileURL(programFile('platform/database/sqlite/worker')).href;
    super(new URL('./store-thread.mjs', import.meta.url), {
      workerData: { control, entryPoint },
      transferList: [control],
      execArgv: [],
      env: {},
      name: 'store',
    });
    this.#control = port1;
  }

  open(options: WorkerOptions): void {
    this.isReusable = false;
    this.ref();
    this.#control.postMessage(options);
  }

  /** A reusable thread becomes idle instead, once all replies for its last store have arrived. */
  override async terminate(): Promise<number> {
    if (!this.isReusable) return super.terminate();
    for (const event of ['message', 'messageerror', 'error', 'exit']) this.removeAllListeners(event);
    this.#control.postMessage('reset');
    await new Promise<void>((resolve) => this.on('message', (message) => message === 'idle' && resolve()));
    this.removeAllListeners('message');
    this.unref();
    idle.push(this);
    return 0;
  }
}

class ReusingChannel extends Channel {
  readonly #thread: StoreThread;

  constructor(thread: StoreThread, { onRebuild }: SqliteOptions) {
    super(thread, onRebuild);
    this.#thread = thread;
  }

  override call<Name extends OperationName>(
    op: Name,
    args: Operations[Name]['args'],
  ): Promise<Operations[Name]['result']> {
    const reply = super.call(op, args);
    if (op !== 'close') return reply;
    return reply.then((result) => {
      this.#thread.isReusable = true;
      return result;
    });
  }
}

/** Like `openSqliteStore`, but takes an idle thread if there is one. */
export async function openTestStore(path: string, options: SqliteOptions = {}): Promise<SqliteStore> {
  const integrity = new Integrity(path);
  const thread = idle.pop() ?? new StoreThread();
  const channel = new ReusingChannel(thread, options);
  thread.open({ path, keepChanges: options.keepChanges ?? KEEP_CHANGES });
  try {
    await channel.opened;
  } catch (error) {
    channel.end('the store was not opened');
    throw error;
  }
  return new SqliteStore(channel, integrity);
}
