import assert from 'node:assert/strict';
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { afterEach, beforeEach, describe, test } from 'node:test';
import type { ListenerLimits } from '../../../src/platform/api/http/listener.ts';
import { waitFor } from '../../support/polling.ts';
import { overwriteRow } from '../../support/rows.ts';
import { signedHeaders } from '../auth/signing.ts';
import { accessKeyId, secret } from '../auth/world.ts';
import { startServer, type TestServer } from './server.ts';

const limits = { headerBytes: 8192 };
/** Only tests of timeouts use these, because a busy machine would trip them in any other test. */
const impatient = { headersMs: 400, requestMs: 800 };
const UUID = /^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/;
const REQUEST_ID = /\r\nx-amzn-RequestId: [0-9a-f]{8}-[0-9a-f-]{27}\r\n/;

describe('the listener', () => {
  let server: TestServer;
  let sockets: Socket[];
  beforeEach(async () => {
    server = await startServer(limits);
    sockets = [];
  });
  afterEach(async () => {
    for (const socket of sockets) socket.destroy();
    await server.close();
  });

  const restart = async (others: Partial<ListenerLimits>): Promise<void> => {
    await server.close();
    server = await startServer({ ...limits, ...others });
  };
  const open = async (): Promise<Socket> => {
    const socket = connect(server.port, '127.0.0.1');
    socket.setEncoding('latin1').on('error', () => undefined);
    sockets.push(socket);
    await once(socket, 'connect');
    return socket;
  };
  /** Returns the bytes that arrive until the other side closes. */
  const rest = async (socket: Socket): Promise<string> => {
    let text = '';
    for await (const chunk of socket) text += chunk;
    return text;
  };
  const raw = async (text: string): Promise<string> => {
    const socket = await open();
    socket.write(text, 'latin1');
    return rest(socket);
  };
  const signed = (operation: string, body: string): string => {
    const headers = signedHeaders(
      { accessKeyId, secretAccessKey: secret },
      {
        time: server.world.clock.ms,
        service: 'notes',
        body,
        headers: { 'X-Amz-Target': `Notes.${operation}` },
      },
    );
    return Object.entries(headers)
      .map(([name, value]) => `${name}: ${value}\r\n`)
      .join('');
  };

  test('every response has a request id and a date', async () => {
    const a = await server.call('GetNote', { Name: 'a' });
    const b = await server.send('GET', '/nothing', {});
    for (const { headers } of [a, b]) {
      assert.match(String(headers['x-amzn-requestid']), UUID);
      assert.ok(Math.abs(Date.parse(headers.date ?? '') - Date.now()) < 60_000);
    }
    assert.notEqual(a.headers['x-amzn-requestid'], b.headers['x-amzn-requestid']);
  });

  test('HTTP-level errors have a request id too', async () => {
    for (const [text, status] of [
      ['nonsense\r\n\r\n', 400],
      [`GET / HTTP/1.1\r\nA: ${'x'.repeat(9000)}\r\n\r\n`, 431],
      ['GET /healthz HTTP/1.1\r\n\r\n', 400],
      ['CONNECT a:443 HTTP/1.1\r\nHost: a:443\r\n\r\n', 405],
    ] as const) {
      const answer = await raw(text);
      assert.match(answer, new RegExp(`^HTTP/1\\.1 ${status} `));
      assert.match(answer, REQUEST_ID);
    }
  });

  test('AWS JSON without a target names no operation', async () => {
    const headers = { 'Content-Type': 'application/x-amz-json-1.1' };
    for (const target of [{}, { 'X-Amz-Target': '' }, { 'X-Amz-Target': 'Notes.None' }]) {
      const answer = await server.send('POST', '/', { ...headers, ...target }, '{}');
      const { __type, message } = JSON.parse(answer.body);
      assert.deepEqual([answer.status, __type], [400, 'UnknownOperationException']);
      assert.match(message, /names no operation|does not support Notes\.None/);
    }
  });

  test('unknown paths and methods are refused', async () => {
    for (const [method, path, status, allow] of [
      ['GET', '/nothing', 404, undefined],
      ['POST', '/nothing', 404, undefined],
      ['POST', '/', 404, undefined],
      ['GET', '/', 405, 'POST'],
      ['POST', '/healthz', 405, 'GET, HEAD'],
    ] as const) {
      const answer = await server.send(method, path, {});
      assert.deepEqual([answer.status, answer.headers.allow], [status, allow], `${method} ${path}`);
      assert.equal(typeof JSON.parse(answer.body).message, 'string');
    }
    assert.equal(server.pipeline.refused.get('UnknownPath'), 5);
  });

  test('an unsupported service is refused in the error format of its clients', async () => {
    const ask = (service: string, method: string, path: string, type = 'application/json') => {
      const { Authorization = '' } = signedHeaders(
        { accessKeyId, secretAccessKey: secret },
        { time: server.world.clock.ms, service },
      );
      return server.send(method, path, { Authorization, 'Content-Type': type }, method === 'GET' ? '' : 'a');
    };
    const form = 'application/x-www-form-urlencoded; charset=utf-8';
    const advice = 'To test with other AWS services, see docs/getting-started/testing.md#beside-moto';
    const told = (service: string) =>
      `<Code>UnknownOperationException</Code><Message>No such operation of the service ${service} is served here. ${advice}</Message>`;
    const ec2 = await ask('ec2', 'POST', '/', form);
    const iam = await ask('iam', 'POST', '/', form);
    const query = await ask('iam', 'GET', '/?Action=ListUsers');
    const dns = await ask('route53', 'GET', '/2013-04-01/hostedzone');
    const functions = await ask('lambda', 'GET', '/2015-03-31/functions');
    assert.ok(ec2.body.includes(`<Response><Errors><Error>${told('ec2')}</Error></Errors><RequestID>`));
    for (const [{ body, status }, service] of [
      [iam, 'iam'],
      [query, 'iam'],
      [dns, 'route53'],
    ] as const) {
      assert.equal(status, 400);
      assert.ok(
        body.includes(`<ErrorResponse><Error><Type>Sender</Type>${told(service)}</Error><RequestId>`),
      );
    }
    assert.equal(functions.headers['x-amzn-errortype'], 'UnknownOperationException');
    assert.equal(
      JSON.parse(functions.body).message,
      `No such operation of the service lambda is served here. ${advice}`,
    );
  });

  test('the health check answers HEAD like GET', async () => {
    const get = await server.send('GET', '/healthz', {});
    const head = await server.send('HEAD', '/healthz', {});
    assert.deepEqual([head.status, head.body], [200, '']);
    assert.equal(head.headers['content-length'], get.headers['content-length']);
    server.journal.broken = true;
    await server.call('GetNote', { Name: 'a' });
    assert.equal((await server.send('HEAD', '/healthz', {})).status, 503);
  });

  test('HTTP/1.0 needs no Host header', async () => {
    assert.match(await raw('GET /healthz HTTP/1.0\r\n\r\n'), /^HTTP\/1\.1 200 /);
  });

  test('sends heartbeats during a long operation', async () => {
    await restart({ heartbeatMs: 100 });
    const gate = Promise.withResolvers<void>();
    server.notes.gate = gate.promise;
    const socket = await open();
    const answer = rest(socket);
    const body = '{"Name":"a"}';
    const heard = once(socket, 'data');
    socket.write(`POST / HTTP/1.1\r\nConnection: close\r\n${signed('Wait', body)}\r\n${body}`);
    assert.match((await heard)[0], /^HTTP\/1\.1 102 /);
    gate.resolve();
    assert.match(await answer, /\r\n\r\nHTTP\/1\.1 200 .*done/s);
  });

  test('one connection carries many calls', async () => {
    const socket = await open();
    const body = '{"Name":"a"}';
    const request = `POST / HTTP/1.1\r\n${signed('GetNote', body)}\r\n${body}`;
    socket.write(request + request);
    let text = '';
    while (text.split('NotFoundException').length < 3) text += (await once(socket, 'data'))[0];
    assert.equal(text.split('HTTP/1.1 400').length, 3);
  });

  test('calls may arrive whole, split or pipelined, mixed with other requests', async () => {
    const socket = await open();
    const body = '{"Name":"a"}';
    const call = `POST / HTTP/1.1\r\n${signed('GetNote', body)}\r\n${body}`;
    const health = 'GET /healthz HTTP/1.1\r\nHost: a\r\n\r\n';
    let text = '';
    socket.on('data', (chunk) => {
      text += chunk;
    });
    const answered = async (count: number): Promise<void> => {
      while (text.split('HTTP/1.1 ').length <= count) await once(socket, 'data');
    };
    for (const [i, pieces] of [
      [call],
      [call + call + health],
      [call.slice(0, 30), call.slice(30)],
      [call, call.slice(0, -5), call.slice(-5) + health],
    ].entries()) {
      for (const piece of pieces) {
        socket.write(piece);
        await new Promise((next) => setTimeout(next, 20));
      }
      await answered([1, 4, 5, 8][i] ?? 0);
    }
    const statuses = [...text.matchAll(/HTTP\/1\.1 ([0-9]{3})/g)].map(([, status]) => status);
    assert.deepEqual(statuses, ['400', '400', '400', '200', '400', '400', '400', '200']);
  });

  test('a client that half-closes after its call still gets the response, however the call arrived', async () => {
    const body = '{"Name":"a"}';
    const call = `POST / HTTP/1.1\r\n${signed('GetNote', body)}\r\n${body}`;
    for (const cut of [0, 50, call.length - 3]) {
      const socket = await open();
      const answer = rest(socket);
      if (cut > 0) socket.write(call.slice(0, cut));
      if (cut > 0) await new Promise((next) => setTimeout(next, 20));
      socket.end(call.slice(cut));
      assert.match(await answer, /^HTTP\/1\.1 400 .*NotFoundException/s);
    }
  });

  test('a client that does not read its response is disconnected, however the call arrived', async () => {
    await restart(impatient);
    const Text = 'x'.repeat(16 * 1024 * 1024);
    await overwriteRow(server.world.rows, 'setting', 'long', { Text });
    const body = '{"Name":"long"}';
    const call = `POST / HTTP/1.1\r\n${signed('GetNote', body)}\r\n${body}`;
    for (const cut of [0, 50]) {
      const socket = await open();
      socket.pause();
      if (cut > 0) socket.write(call.slice(0, cut));
      if (cut > 0) await new Promise((next) => setTimeout(next, 20));
      socket.write(call.slice(cut));
      await new Promise((next) => setTimeout(next, 4 * impatient.requestMs));
      assert.ok((await rest(socket).catch(() => '')).length < Text.length);
    }
  });

  test('one client can have only a few requests in flight', async () => {
    const request = 'POST / HTTP/1.1\r\nHost: a\r\nX-Amz-Target: Notes.GetNote\r\nContent-Length: 0\r\n\r\n';
    const socket = await open();
    const answer = rest(socket);
    socket.write(request.repeat(33));
    await answer.catch(() => undefined);
    assert.equal(server.pipeline.refused.get('TooManyUnderWay'), 1);
    assert.equal((await server.call('GetNote', { Name: 'a' })).status, 400);
  });

  test('a pipelined request does not run before the previous response is sent', async () => {
    // With a connection limit, an unauthenticated client is disconnected after its first response.
    await restart({ connections: 10 });
    await raw(
      'GET /unknown HTTP/1.1\r\nHost: a\r\nContent-Length: 1\r\nExpect: 100-continue\r\n\r\nx'.repeat(3),
    );
    assert.equal(server.pipeline.refused.get('UnknownPath'), 1);
  });

  test('an idle connection is closed, before its first call and after', async () => {
    await restart(impatient);
    assert.equal(await raw(''), '');
    await restart({ keepAliveMs: 1000 });
    const body = '{"Name":"a"}';
    const answer = await raw(`POST / HTTP/1.1\r\n${signed('GetNote', body)}\r\n${body}`);
    assert.match(answer, /\r\nKeep-Alive: timeout=1\r\n/);
  });

  test('an oversized body is refused by its declared length, or while it arrives', async () => {
    // The server closes only when it has stopped waiting for the rest of the body.
    await restart({ requestMs: 3000 });
    const head = 'POST / HTTP/1.1\r\nHost: a\r\nX-Amz-Target: Notes.GetNote\r\n';
    const announced = await raw(`${head}Content-Length: 10000000\r\n\r\n`);
    assert.match(announced, /^HTTP\/1\.1 413 .*RequestEntityTooLargeException/s);
    const socket = await open();
    const answer = rest(socket);
    socket.write(`${head}Transfer-Encoding: chunked\r\n\r\n`);
    const chunk = `10000\r\n${'x'.repeat(65_536)}\r\n`;
    for (let i = 0; i < 40 && !socket.destroyed; i++) {
      socket.write(chunk);
      await new Promise(setImmediate);
    }
    assert.match(await answer, /^HTTP\/1\.1 413 /);
  });

  test('Expect: 100-continue is answered before the body, unless that is too large', async () => {
    const body = '{"Name":"a"}';
    const socket = await open();
    socket.write(`POST / HTTP/1.1\r\nExpect: 100-continue\r\n${signed('GetNote', body)}\r\n`);
    assert.match((await once(socket, 'data'))[0], /^HTTP\/1\.1 100 Continue/);
    socket.write(body);
    assert.match((await once(socket, 'data'))[0], /NotFoundException/);
    const head = 'POST / HTTP/1.1\r\nHost: a\r\nX-Amz-Target: Notes.GetNote\r\nExpect: 100-continue\r\n';
    const refused = await raw(`${head}Content-Length: 10000000\r\n\r\n`);
    assert.match(refused, /^HTTP\/1\.1 413 /);
    assert.doesNotMatch(refused, /100 Continue/);
  });

  test('input that is not HTTP gets a 400, and the server keeps running', async () => {
    for (const text of [
      'nonsense\r\n\r\n',
      'POST / HTTP/9.9\r\n\r\n',
      '\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03',
    ]) {
      assert.match(await raw(text), /^HTTP\/1\.1 400 /);
    }
    assert.match(await raw(`GET / HTTP/1.1\r\nA: ${'x'.repeat(9000)}\r\n\r\n`), /^HTTP\/1\.1 431 /);
    assert.ok(server.pipeline.refused.get('MalformedHttp') >= 4);
    assert.equal((await server.send('GET', '/healthz', {})).status, 200);
  });

  test('slow headers and bodies time out', async () => {
    await restart(impatient);
    const slow = await Promise.all([
      raw('POST / HTTP/1.1\r\nHost: a\r\n'),
      raw('POST / HTTP/1.1\r\nHost: a\r\nX-Amz-Target: Notes.GetNote\r\nContent-Length: 5\r\n\r\n{'),
    ]);
    for (const text of slow) {
      assert.match(text, /^HTTP\/1\.1 408 /);
      assert.match(text, REQUEST_ID);
    }
  });

  test('a client that disconnects in mid-request does not affect the server', async () => {
    const socket = await open();
    socket.write('POST / HTTP/1.1\r\nHost: a\r\nX-Amz-Target: Notes.GetNote\r\nContent-Length: 500\r\n\r\n{');
    socket.destroy();
    assert.equal((await server.send('GET', '/healthz', {})).status, 200);
  });

  test('draining finishes requests in flight, then closes', async () => {
    const { promise, resolve } = Promise.withResolvers<void>();
    server.notes.gate = promise;
    // Connections are accepted in order, so this one is the server's by the time that the calls have begun.
    const idleClosed = once(await open(), 'close');
    const waiting = server.call('Wait', { Name: 'a' });
    const body = '{"Name":"a"}';
    const call = `POST / HTTP/1.1\r\n${signed('Wait', body)}\r\n${body}`;
    const eager = await open();
    let eagerly = '';
    // A server that has closed resets a client that keeps writing.
    eager
      .on('error', () => undefined)
      .on('data', (chunk) => {
        eagerly += chunk;
      });
    eager.write(call);
    await waitFor('two waiting calls', () => server.notes.waits >= 2, { pauseMs: 5 });
    const drained = server.listener.drain(5000);
    await idleClosed;
    await assert.rejects(server.send('GET', '/healthz', {}), { code: 'ECONNREFUSED' });
    resolve();
    const answer = await waiting;
    assert.equal(answer.status, 200);
    assert.equal(answer.headers.connection, 'close');
    await waitFor('the first bytes of the response', () => eager.bytesRead > 0, { pauseMs: 1 });
    eager.write(call);
    await drained;
    if (!eager.closed) await new Promise((closed) => eager.end().once('close', closed));
    assert.equal(eagerly.split('HTTP/1.1 ').length, 2);
    assert.equal((await server.events()).filter(({ name }) => name === 'Wait').length, 2);
  });
});
