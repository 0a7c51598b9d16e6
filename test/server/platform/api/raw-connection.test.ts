import assert from 'node:assert/strict';
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { afterEach, beforeEach, describe, test } from 'node:test';
import { RawConnection } from '../../../../src/server/platform/api/http/raw-connection.ts';

const call = 'POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 0\r\n\r\n';
/** More than the buffers between two ends of a connection hold. */
const LONG = 'x'.repeat(32 * 1024 * 1024);

describe('a connection without node:http streams', () => {
  const server = createServer({ allowHalfOpen: true });
  let client: Socket;
  let requestMs: number;
  let served: RawConnection[];
  let handedOver: Socket[];
  let closed: RawConnection[];
  beforeEach(async () => {
    requestMs = 60_000;
    const gone: RawConnection[] = [];
    [served, handedOver, closed] = [[], [], gone];
    server.removeAllListeners('connection').on('connection', (socket: Socket) => {
      const connection: RawConnection = new RawConnection(
        socket,
        {
          headerBytes: 8192,
          headersMs: 60_000,
          get requestMs() {
            return requestMs;
          },
          keepAliveMs: 60_000,
          serve: (_, to) => served.push(to) > 0,
          handOver: (given) => handedOver.push(given),
        },
        () => gone.push(connection),
      );
    });
    server.listen(0, '127.0.0.1');
    await once(server, 'listening');
    client = connect((server.address() as AddressInfo).port, '127.0.0.1');
    await once(client, 'connect');
  });
  afterEach(async () => {
    client.destroy();
    for (const socket of handedOver) socket.destroy();
    server.close();
    await once(server, 'close');
  });

  const until = async (holds: () => boolean): Promise<void> => {
    while (!holds()) await new Promise(setImmediate);
  };
  const turns = async (): Promise<void> => {
    for (let i = 0; i < 50; i++) await new Promise(setImmediate);
  };

  test('serves one call at a time, and pauses while the client is not reading', async () => {
    client.write(call);
    await until(() => served.length === 1);
    client.write(call);
    await turns();
    assert.equal(served.length, 1);
    served[0]?.answer({ text: LONG, encoding: 'latin1', last: false });
    await turns();
    assert.equal(served.length, 1);
    client.resume();
    await until(() => served.length === 2);
  });

  test('disconnects a client that does not read its responses', async () => {
    requestMs = 100;
    client.write(call);
    await until(() => served.length === 1);
    served[0]?.answer({ text: LONG, encoding: 'latin1', last: false });
    await until(() => closed.length === 1);
  });

  test('lets a client read the last response slowly', async () => {
    client.write(call);
    await until(() => served.length === 1);
    served[0]?.answer({ text: LONG, encoding: 'latin1', last: true });
    await new Promise((next) => setTimeout(next, 1200));
    let length = 0;
    for await (const chunk of client) length += chunk.length;
    assert.equal(length, LONG.length);
  });

  test('hands other requests to node:http from their first byte, after the pending response', async () => {
    client.write(call);
    await until(() => served.length === 1);
    client.write('GET / HTTP/1.1');
    await turns();
    assert.equal(handedOver.length, 0);
    served[0]?.answer({ text: 'answer', encoding: 'latin1', last: false });
    await until(() => handedOver.length === 1);
    assert.equal(closed.length, 1);
    const [socket] = handedOver;
    assert.equal(String((await once(socket as Socket, 'data'))[0]), 'GET / HTTP/1.1');
  });

  test('closes after the last response, or when the client disconnects', async () => {
    client.resume().write(call);
    await until(() => served.length === 1);
    served[0]?.answer({ text: 'answer', encoding: 'latin1', last: true });
    await once(client, 'close');
    await until(() => closed.length === 1);
    served[0]?.answer({ text: 'late', encoding: 'latin1', last: false });
  });
});
