/**
 * Tracks the last use counter of each key material in an engine session. When the session ends, the front
 * records these final values in the journal.
 */
import { decodeBinding } from './binding.ts';

export interface EndedSession {
  readonly session: string;
  /** Keyed by key material id. */
  readonly counters: ReadonlyMap<string, number>;
}

interface Counted {
  readonly binding?: Uint8Array;
  readonly sourceBinding?: Uint8Array;
  readonly destinationBinding?: Uint8Array;
}
interface Counts {
  readonly counter?: number;
  readonly sourceCounter?: number;
  readonly destinationCounter?: number;
}

/** Caches the material id of each binding, since the front reuses its encoded bindings. */
const materials = new WeakMap<Uint8Array, string>();

function materialOf(binding: Uint8Array): string {
  const known = materials.get(binding);
  if (known !== undefined) return known;
  const { materialId } = decodeBinding(binding);
  materials.set(binding, materialId);
  return materialId;
}

/** The last counter values that the front received in one engine session. */
export class SessionCounters {
  readonly session: string;
  readonly #last = new Map<string, number>();

  constructor(session: string) {
    this.session = session;
  }

  /** Records the counters in a reply. Replies without counters are ignored. */
  record(request: Counted, reply: Counts): void {
    this.#note(request.binding, reply.counter);
    if (reply.sourceCounter === undefined) return;
    this.#note(request.sourceBinding, reply.sourceCounter);
    this.#note(request.destinationBinding, reply.destinationCounter);
  }

  #note(binding: Uint8Array | undefined, counter: number | undefined): void {
    // A dry run is not counted, and returns 0.
    if (binding !== undefined && counter !== undefined && counter > 0)
      this.#last.set(materialOf(binding), counter);
  }

  end(): EndedSession {
    return { session: this.session, counters: this.#last };
  }
}
