import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer, type Server } from 'node:http';
import { type AddressInfo, connect } from 'node:net';
import { after, before, describe, test } from 'node:test';
import * as fc from 'fast-check';
import { HttpHead } from '../../../../src/base/net/http-head.ts';
import { readRawRequest } from '../../../../src/server/platform/api/http/raw-request.ts';
import { rounds } from '../../../support/random.ts';

const read = (text: string) => readRawRequest(Buffer.from(text, 'latin1'), '127.0.0.1', 8192);
const plain = 'POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 2\r\n\r\n{}';

describe('a request that arrives in one piece', () => {
  /** Parses the same bytes with node:http: head and body, or nothing. */
  let server: Server;
  let seen: { head: HttpHead; body: string } | undefined;
  before(async () => {
    server = createServer({ keepAliveTimeout: 50 }, async (request, response) => {
      const { method = '', url = '', rawHeaders } = request;
      const body = Buffer.concat(await request.toArray()).toString('latin1');
      seen = { head: new HttpHead(method, url, rawHeaders, '127.0.0.1'), body };
      response.end();
    });
    server.on('clientError', (_, socket) => socket.destroy());
    server.listen(0, '127.0.0.1');
    await once(server, 'listening');
  });
  after(() => server.close());

  const readByNode = async (text: string): Promise<typeof seen> => {
    seen = undefined;
    const socket = connect((server.address() as AddressInfo).port, '127.0.0.1');
    socket.on('error', () => undefined).end(text, 'latin1');
    socket.resume();
    await once(socket, 'close');
    return seen;
  };

  test('is parsed as node:http parses it, for any content', async () => {
    const name = fc.constantFrom(
      ...[
        'Host',
        'host',
        'Content-Length',
        'Connection',
        'Transfer-Encoding',
        'X-Amz-Target',
        'A',
        'Te',
        'B c',
      ],
    );
    const value = fc.oneof(
      fc.constantFrom('2', '+2', '02', '0x2', '2, 2', ' 2\t', 'keep-alive', 'close', 'chunked', ''),
      fc.string({ maxLength: 6 }),
      fc.constantFrom('\r\n x', '\n', '\r', '\0', 'é', '\x7f'),
    );
    const line = fc
      .tuple(name, fc.constantFrom(': ', ':', ' : ', ':\t', ''), value)
      .map((parts) => parts.join(''));
    const source = fc.record({
      start: fc.constantFrom(
        ...Array(8).fill('POST / HTTP/1.1'),
        'POST /a HTTP/1.1',
        'POST / HTTP/1.0',
        ' POST / HTTP/1.1',
      ),
      lines: fc.array(line, { maxLength: 3 }),
      length: fc.constantFrom('2', '2', '2', '2', '3', '1'),
      end: fc.constantFrom('\r\n\r\n', '\r\n\r\n', '\r\n\r\n', '\n\n', '\r\n\n'),
      body: fc.constantFrom('{}', '{}', '{}', 'ab', '{}\r\n'),
    });
    let whole = 0;
    const property = fc.asyncProperty(source, async ({ start, lines, length, end, body }) => {
      const text = `${[start, 'Host: a', `Content-Length: ${length}`, ...lines].join('\r\n')}${end}${body}`;
      const request = read(text);
      if (request === undefined) return;
      whole += 1;
      const { head, body: bytes } = request;
      assert.deepEqual({ head, body: bytes.toString('latin1') }, await readByNode(text));
    });
    await fc.assert(property, { numRuns: rounds(2000) });
    assert.ok(whole > 100, `only ${whole} requests were plain`);
  });

  test('is left to node:http in any other form', () => {
    assert.equal(read(plain)?.body.toString(), '{}');
    const others = [
      plain.slice(0, -1),
      `${plain}P`,
      plain.replace('POST', 'PUT'),
      plain.replace('/ ', '/a '),
      plain.replace('/1.1', '/1.0'),
      plain.replace('Host: a\r\n', ''),
      plain.replace('Content-Length: 2\r\n', ''),
      plain.replace('Host', 'Content-Length: 2\r\nHost'),
      plain.replace('Host', 'Transfer-Encoding: chunked\r\nHost'),
      plain.replace('Host', 'Expect: 100-continue\r\nHost'),
      plain.replace('Host', 'Connection: close\r\nHost'),
      plain.replace('Host', `A: ${'x'.repeat(9000)}\r\nHost`),
      plain.replace('Host', 'A: é\r\nHost'),
      plain.replace('Host', 'A: a\r\n b\r\nHost'),
    ];
    for (const text of others) assert.equal(read(text), undefined, text.slice(0, 80));
  });
});
