/** Handles tokens that another front encrypted under a domain key that this front has not loaded yet. */
import {
  type Engine,
  EngineError,
  type MessageName,
  type RequestOf,
} from '../../engine/protocol/messages.ts';

/**
 * Wraps an engine so that a call that fails with `unknown-domain-key` is retried once, if `refresh` finds a new state.
 */
export function reloadingEngine(engine: Engine, refresh: () => Promise<boolean>): Engine {
  const again = async <N extends MessageName>(name: N, request: RequestOf<N>, error: unknown) => {
    const unknown = error instanceof EngineError && error.code === 'unknown-domain-key';
    if (unknown && (await refresh())) return engine.call(name, request);
    throw error;
  };
  return {
    call: (name, request) =>
      engine.call(name, request).catch((error: unknown) => again(name, request, error)),
    sessionOf: (name) => engine.sessionOf(name),
  };
}
