/**
 * Faulty peers and races in the test's own process. The code under test gets a stand-in for a real object.
 */

type Method = (...args: never[]) => unknown;

/**
 * Returns a stand-in that uses the given methods in place of the peer's. They can call the peer, which is
 * unchanged.
 */
export const withFaults = <Peer extends object>(peer: Peer, faults: NoInfer<Partial<Peer>>): Peer =>
  new Proxy(peer, {
    get(_, name) {
      const value: unknown = Reflect.get(Object.hasOwn(faults, name) ? faults : peer, name);
      return typeof value === 'function' ? value.bind(peer) : value;
    },
  });

/**
 * Returns a stand-in on which calls of an asynchronous method wait for `resume`. `reached` resolves at the
 * first.
 */
export function pauseAt<Name extends string, Peer extends Record<Name, Method>>(peer: Peer, name: Name) {
  const reached = Promise.withResolvers<void>();
  const resumed = Promise.withResolvers<void>();
  const wait: Method = async (...args) => {
    reached.resolve();
    await resumed.promise;
    return peer[name](...args);
  };
  return {
    paused: withFaults(peer, { [name]: wait } as Partial<Peer>),
    reached: reached.promise,
    resume: resumed.resolve,
  };
}
