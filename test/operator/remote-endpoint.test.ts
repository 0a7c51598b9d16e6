import assert from 'node:assert/strict';
import { test } from 'node:test';
import { remoteEndpoint } from '../../src/operator/tls/remote-endpoint.ts';

/** Self-signed, for kms.localhost and kms.example.com in that order. */
const chain = `-----BEGIN CERTIFICATE-----
MIIBYDCCARKgAwIBAgIUM/Txb7CVKl3IeFJXh64zs1dMH8MwBQYDK2VwMA8xDTAL
BgNVBAMMBHRlc3QwIBcNMjYxMjI3MDk0NzU1WhgPMjEyNjEyMDMwOTQ3NTVaMA8x
DTALBgNVBAMMBHRlc3QwKjAFBgMrZXADIQAUBcRxwyvpJsjTg2bu72kvg9/IoBN/
xrC2kqHNHZ7ehKN+MHwwHQYDVR0OBBYEFDpcKOzthh38wqJiYBGpIQlpiJ2QMB8G
A1UdIwQYMBaAFDpcKOzthh38wqJiYBGpIQlpiJ2QMA8GA1UdEwEB/wQFMAMBAf8w
KQYDVR0RBCIwIIINa21zLmxvY2FsaG9zdIIPa21zLmV4YW1wbGUuY29tMAUGAytl
cANBAHw1gOyKJGYiN/vRQB9yQOJoBvtN1SZGXgs3ZwlYingVORoucf0TNquc4Yxl
khU6VFWDv9lMJMdplZWvkG/2dwc=
-----END CERTIFICATE-----
`;

const endpointOn = (host: string, given?: string) =>
  remoteEndpoint(
    { listen: { host, port: 4566 }, tlsCert: 'cert.pem', data: 'unused', trustedProxies: [] },
    { local: 'https://127.0.0.1:4566', chain, given },
  );

test('a join file has the name in the certificate at which the listener is reached', async () => {
  assert.deepEqual(await endpointOn('0.0.0.0'), { endpoint: 'https://kms.example.com:4566', ca: chain });
  assert.deepEqual(await endpointOn('127.0.0.1'), { endpoint: 'https://kms.localhost:4566', ca: chain });
});

test('a join file for a proxy does not have the CA of the server', async () => {
  const endpoint = 'https://proxy.example.com';
  assert.deepEqual(await endpointOn('0.0.0.0', endpoint), { endpoint });
  // With `tls: auto`, the server's certificate has the proxy's name too.
  const given = 'https://kms.example.com';
  const listen = { host: '127.0.0.1', port: 4566 };
  const settings = { listen, tlsCert: null, data: 'unused', trustedProxies: ['127.0.0.1'] };
  assert.deepEqual(await remoteEndpoint(settings, { local: 'https://127.0.0.1:4566', chain, given }), {
    endpoint: given,
  });
});
