/** The listener of the XKS proxies. It faces the internet, so it has one protocol and no pages. */

import { X509Certificate } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { messageOf } from '../../core/errors.ts';
import type { Log } from '../../core/log.ts';
import { fromFiles, type Tls, TlsError } from '../../operator/tls/tls.ts';
import type { ClientCertificate } from '../../platform/api/http/http-server.ts';
import { HttpListener, type ListenerOptions } from '../../platform/api/http/listener.ts';
import { xksProtocol } from '../../services/xks/index.ts';
import type { Settings } from '../../settings/settings.ts';
import { explainListenError, listenOn, localEndpoint } from '../endpoint.ts';

/** Loads the listener's own certificate, if it has one. Rejects with TlsError. */
export const openXksTls = async (settings: Settings, log: Log): Promise<Tls | undefined> => {
  const { xksListen, xksTlsCert, xksTlsKey } = settings;
  return xksListen && xksTlsCert && xksTlsKey
    ? fromFiles(xksTlsCert, xksTlsKey, log, '--xks-tls')
    : undefined;
};

/** Resolves with undefined without `--xks-listen`. Rejects with ListenError or TlsError. */
export async function startXksListener(
  settings: Settings,
  { pipeline, log, limits = {}, unready }: ListenerOptions,
  tls: Tls | undefined,
  xks: Parameters<typeof xksProtocol>[0],
): Promise<HttpListener | undefined> {
  const { xksListen: address, xksUrl } = settings;
  if (address === null) return undefined;
  const listener = new HttpListener({
    pipeline,
    log,
    limits,
    protocols: [xksProtocol(xks)],
    tls: tls?.certificate,
    client: await readClient(settings),
    // A load balancer needs the status, but the reason is not for strangers.
    unready: () => unready() && 'the server is not ready',
  });
  const listening = listenOn(address, (where) => listener.listen({ ...where }));
  const port = await explainListenError(address, listening, '--xks-listen');
  xks.endpoint = xksUrl ?? localEndpoint(address.host, port, tls ? 'https' : 'http');
  return listener;
}

async function readClient({ xksClientCa, xksClientName }: Settings): Promise<ClientCertificate | undefined> {
  if (xksClientCa === null || xksClientName === null) return undefined;
  try {
    const ca = await readFile(xksClientCa, 'utf8');
    // With an empty list, Node would trust the public authorities.
    new X509Certificate(ca);
    return { ca, name: xksClientName };
  } catch (error) {
    throw new TlsError(`--xks-client-ca ${xksClientCa} cannot be used: ${messageOf(error)}`);
  }
}
