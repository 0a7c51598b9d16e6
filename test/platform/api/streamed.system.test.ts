import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { once } from 'node:events';
import { connect } from 'node:net';
import { afterEach, beforeEach, describe, test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { waitFor } from '../../support/polling.ts';
import { deleteRow } from '../../support/rows.ts';
import { signedHeaders } from '../auth/signing.ts';
import { accessKeyId, secret } from '../auth/world.ts';
import { noteTable } from './notes-service.ts';
import { startServer, type TestServer } from './server.ts';

describe('a protocol with a streamed body', () => {
  let server: TestServer;
  beforeEach(async () => {
    server = await startServer();
  });
  afterEach(() => server.close());

  const upload = (name: string, body: string, declared = hash('sha256', body, 'hex')) =>
    server.call('Upload', body, {
      method: 'PUT',
      path: `/upload/${name}`,
      headers: { 'X-Amz-Content-Sha256': declared },
    });
  const stored = (name: string) => server.world.rows.get(noteTable, name);

  test('the operation reads the signed body', async () => {
    const text = 'hello '.repeat(10_000);
    const answer = await upload('a', text);
    assert.deepEqual([answer.status, answer.body], [201, text.toUpperCase()]);
    assert.equal((await stored('a'))?.value.Text, text);
    assert.equal((await server.events())[0]?.name, 'Upload');
  });

  test('a body that does not match its declared hash fails before anything is committed', async () => {
    const answer = await upload('a', 'hello', hash('sha256', 'other', 'hex'));
    assert.equal(answer.status, 400);
    assert.equal(
      answer.body,
      "XAmzContentSHA256Mismatch: The provided 'x-amz-content-sha256' header does not match what was computed.",
    );
    assert.equal(await stored('a'), undefined);
    assert.equal((await server.events())[0]?.errorCode, 'XAmzContentSHA256Mismatch');
  });

  test('an operation cannot commit before it has read its body', async () => {
    const answer = await upload('unread', 'hello');
    assert.equal(answer.status, 500);
    assert.equal(await stored('unread'), undefined);
  });

  test('a malformed or unsigned body hash is refused', async () => {
    for (const declared of ['UNSIGNED-PAYLOAD', 'STREAMING-AWS4-HMAC-SHA256-PAYLOAD', '']) {
      assert.match((await upload('a', 'hello', declared)).body, /^InvalidRequest: /);
    }
    const unsigned = await server.send('PUT', '/upload/a', {}, 'hello');
    assert.match(unsigned.body, /^InvalidRequest: /);
    assert.deepEqual(await server.events(), []);
  });

  test('the response to a long operation starts early, even if the operation then fails', async () => {
    await server.close();
    server = await startServer({ earlyAnswerMs: 20 });
    for (const text of ['well,done', 'failed']) {
      const gate = Promise.withResolvers<void>();
      server.notes.gate = gate.promise;
      const answer = upload('a', text);
      await waitFor('the row to be stored', async () => (await stored('a')) !== undefined, { pauseMs: 5 });
      await delay(100);
      if (text === 'failed') gate.reject(new TypeError('late'));
      else gate.resolve();
      const { status, body } = await answer;
      assert.equal(status, 200);
      assert.match(body, text === 'failed' ? /^WELL,\s+InternalFailure: / : /^WELL,\s+DONE$/);
      await deleteRow(server.world.rows, 'setting', 'a');
    }
  });

  test('a body over the size limit is refused', async () => {
    const answer = await upload('a', 'x'.repeat(100_001));
    assert.equal(answer.status, 413);
    assert.equal(await stored('a'), undefined);
  });

  test('has its own errors and routes', async () => {
    assert.match((await server.send('GET', '/upload/a', {})).body, /^MethodNotAllowed/);
    assert.match((await upload('x'.repeat(21), 'a')).body, /^ValidationException: 1 validation error/);
  });

  test('100 Continue is sent only after authentication', async () => {
    const ask = async (id: string) => {
      const headers = signedHeaders(
        { accessKeyId: id, secretAccessKey: secret },
        {
          time: server.world.clock.ms,
          service: 'notes',
          method: 'PUT',
          path: '/upload/a',
          body: 'hello',
          headers: { 'X-Amz-Content-Sha256': hash('sha256', 'hello', 'hex') },
        },
      );
      const socket = connect(server.port, '127.0.0.1').setEncoding('latin1');
      const lines = Object.entries({ ...headers, Expect: '100-continue' });
      socket.write(
        `PUT /upload/a HTTP/1.1\r\n${lines.map(([name, value]) => `${name}: ${value}\r\n`).join('')}\r\n`,
      );
      const first = String((await once(socket, 'data'))[0]);
      if (first.startsWith('HTTP/1.1 100 ')) socket.write('hello');
      const answer = first.startsWith('HTTP/1.1 100 ') ? String((await once(socket, 'data'))[0]) : first;
      socket.destroy();
      return [first.slice(0, 12), answer.slice(0, 12)];
    };
    assert.deepEqual(await ask(accessKeyId), ['HTTP/1.1 100', 'HTTP/1.1 201']);
    assert.deepEqual(await ask('AKIANOBODY'), ['HTTP/1.1 400', 'HTTP/1.1 400']);
  });

  test('a body that was refused early is not read indefinitely', { timeout: 20_000 }, async () => {
    await server.close();
    server = await startServer({ requestMs: 500 });
    const socket = connect(server.port, '127.0.0.1').setEncoding('latin1');
    let answer = '';
    // The server may reset a client that keeps writing, and `once` would then reject.
    const closed = new Promise((resolve) => socket.once('close', resolve));
    socket.on('error', () => undefined).on('data', (text) => (answer += text));
    socket.write('PUT /upload/a HTTP/1.1\r\nHost: x\r\nContent-Length: 100000\r\n\r\n');
    const sending = setInterval(() => socket.write('x'), 50);
    await closed;
    clearInterval(sending);
    assert.match(answer, /^HTTP\/1\.1 400 /);
  });

  test('an idle connection is closed, even after the rest of a refused body arrived', {
    timeout: 20_000,
  }, async () => {
    await server.close();
    server = await startServer({ keepAliveMs: 300 });
    const socket = connect(server.port, '127.0.0.1').on('error', () => undefined);
    const closed = new Promise((resolve) => socket.once('close', resolve));
    const declared = `X-Amz-Content-Sha256: ${hash('sha256', 'x')}`;
    socket.write(`PUT /upload/a HTTP/1.1\r\nHost: x\r\n${declared}\r\nContent-Length: 1\r\n\r\n`);
    await once(socket, 'data');
    socket.resume().write('x');
    await closed;
  });

  test('a body may exceed the request timeout, but must not stall', async () => {
    await server.close();
    server = await startServer({ requestMs: 3000 });
    /**
     * The answer to a body of which this many of five bytes come, one each 700 ms; empty where there is none.
     */
    const sendSlowly = async (bytes: number): Promise<string> => {
      const socket = connect(server.port, '127.0.0.1').setEncoding('latin1');
      let answer = '';
      socket.on('error', () => undefined).on('data', (text) => (answer += text));
      const closed = once(socket, 'close');
      const headers = signedHeaders(
        { accessKeyId, secretAccessKey: secret },
        {
          time: server.world.clock.ms,
          service: 'notes',
          method: 'PUT',
          path: '/upload/a',
          body: 'hello',
          headers: { 'X-Amz-Content-Sha256': hash('sha256', 'hello', 'hex'), Connection: 'close' },
        },
      );
      const lines = Object.entries(headers).map(([name, value]) => `${name}: ${value}\r\n`);
      socket.write(`PUT /upload/a HTTP/1.1\r\n${lines.join('')}\r\n`);
      for (const byte of 'hello'.slice(0, bytes)) {
        await delay(700);
        socket.write(byte);
      }
      await closed;
      return answer;
    };
    assert.match(await sendSlowly(5), /^HTTP\/1\.1 201 /);
    assert.equal(await sendSlowly(2), '');
  });
});
