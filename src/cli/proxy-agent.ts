import { Agent } from 'node:https';
import { isLoopback } from '../base/net/loopback.ts';
import { proxySettings } from '../base/net/proxy.ts';

/**
 * Returns an agent that reaches the server through HTTPS_PROXY, as the `aws` command does. Returns undefined
 * if no proxy is set, or if the server is on this machine or has no TLS.
 */
export function proxyAgent({ protocol, hostname }: URL, env = process.env): Agent | undefined {
  const proxyEnv = proxySettings(env);
  const isLocal = isLoopback(hostname) || ['[::1]', '0.0.0.0', '[::]'].includes(hostname);
  return protocol === 'https:' && proxyEnv.HTTPS_PROXY && !isLocal ? new Agent({ proxyEnv }) : undefined;
}
