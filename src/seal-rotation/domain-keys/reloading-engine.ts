/**
 * Handles stored keys that another API process encrypted under a new domain key (the key that encrypts all
 * stored key material), which this API process has not loaded yet.
 */
import {
  type Engine,
  EngineError,
  type MessageName,
  type RequestOf,
} from '@lockholm/keys/engine/protocol/messages';

/**
 * Wraps an engine so that a call that fails with `unknown-domain-key` is retried once, after `refresh`. A
 * concurrent call may have loaded the new key, so the call is retried even if `refresh` finds no change.
 */
export function reloadingEngine(engine: Engine, refresh: () => Promise<unknown>): Engine {
  const again = async <N extends MessageName>(name: N, request: RequestOf<N>, error: unknown) => {
    if (!(error instanceof EngineError && error.code === 'unknown-domain-key')) throw error;
    await refresh();
    return engine.call(name, request);
  };
  return {
    call: (name, request) =>
      engine.call(name, request).catch((error: unknown) => again(name, request, error)),
  };
}
