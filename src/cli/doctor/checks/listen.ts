/** Checks that the server listens on an address family (IPv4 or IPv6) to which its name resolves. */
import { lookup } from 'node:dns/promises';
import { isIP } from 'node:net';
import { networkInterfaces } from 'node:os';
import { isLoopback } from '@lockholm/base/net/loopback';
import type { ListenAddress } from '@lockholm/settings/settings';
import { quoteForShell } from '../../terminal/output.ts';
import { type Check, type Finding, passUnless, problem, skipped } from '../check.ts';
import type { DoctorContext } from '../examine.ts';

interface Listener {
  /** The name of the setting that specifies `address`. */
  readonly setting: string;
  readonly address: ListenAddress;
  /** The DNS name or IP address to which clients connect. */
  readonly name: string;
}

/** Returns the listeners for which the settings specify the name that clients use. */
function namedListeners({ kind, settings }: DoctorContext): readonly Listener[] {
  const hostOf = (url: string | null) => url && new URL(url).hostname.replace(/^\[|\]$/g, '');
  const candidates = [
    ['listen', settings.listen, kind === undefined ? hostOf(settings.publicUrl) : settings.servers.address],
    ['console-listen', settings.consoleListen, hostOf(settings.consoleUrl)],
    ['xks-listen', settings.xksListen, hostOf(settings.xksUrl)],
  ] as const;
  return candidates.flatMap(([setting, address, name]) =>
    address !== null && address !== 'off' && name ? { setting, address, name } : [],
  );
}

const machineHasIpv6 = (): boolean =>
  Object.values(networkInterfaces()).some((all) => all?.some(({ family }) => family === 'IPv6'));

/** Returns the families, 4 or 6, on which a listener with this host accepts connections. */
async function familiesOf(host: string): Promise<readonly number[]> {
  if (host === '::' || host === 'localhost') return machineHasIpv6() ? [4, 6] : [4];
  return [(await lookup(host)).family];
}

async function checkListener(
  { setting, address, name }: Listener,
  doctorContext: DoctorContext,
): Promise<Finding | false> {
  const families = await familiesOf(address.host);
  if (families.length === 2) return false;
  const resolved = await lookup(name, { all: true }).catch(() => []);
  if (resolved.length === 0) return skipped(`${name} does not resolve on this machine.`);
  // Skip a name that resolves only to loopback. Many systems map their own name to a loopback address in
  // /etc/hosts, which hides the name's DNS records.
  if (isIP(name) === 0 && !isLoopback(address.host) && resolved.every((each) => isLoopback(each.address)))
    return skipped(`${name} resolves to a loopback address here, so its address for clients is not known.`);
  if (resolved.some(({ family }) => families.includes(family))) return false;
  // A loopback listener with a public name is behind a local proxy or tunnel, so do not advise opening it to
  // the network.
  if (isLoopback(address.host) && !resolved.every((each) => isLoopback(each.address)))
    return skipped(`The setting ${setting} is a loopback address, so clients of ${name} need a proxy.`);
  const [listening, other] = families.includes(4) ? ['IPv4', 'IPv6'] : ['IPv6', 'IPv4'];
  const mismatch = `Clients cannot connect: ${name} has only an ${other} address`;
  const cause = setting === 'listen' ? undefined : setting;
  if (other === 'IPv6' && !machineHasIpv6())
    return problem(
      `${mismatch}, but this machine has no IPv6. Enable IPv6, or give the name an IPv4 address.`,
      `getent ahosts ${quoteForShell(name)}`,
      cause,
    );
  return problem(
    `${mismatch}, but the setting ${setting} accepts only ${listening}. To accept both, run this command and restart the service:`,
    doctorContext.set(`${setting}=${isLoopback(address.host) ? 'localhost' : '[::]'}:${address.port}`),
    cause,
  );
}

export const checkListeners: Check = async (doctorContext) => {
  if (doctorContext.settings.trustedProxies.length > 0)
    return skipped('Clients connect through a reverse proxy.');
  const listeners = namedListeners(doctorContext);
  if (listeners.length === 0) return skipped('The settings do not give the name to which clients connect.');
  return passUnless(...(await Promise.all(listeners.map((each) => checkListener(each, doctorContext)))));
};
