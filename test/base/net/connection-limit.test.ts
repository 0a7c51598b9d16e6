import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { ConnectionLimit, sourceOf } from '../../../src/base/net/connection-limit.ts';

class Connection {
  closed = false;
  destroy(): void {
    this.closed = true;
  }
}

describe('the connection limit', () => {
  const open = (limit: ConnectionLimit<Connection>, count: number, source?: string): Connection[] =>
    Array.from({ length: count }, () => {
      const connection = new Connection();
      limit.add(connection, source);
      return connection;
    });
  const closed = (connections: readonly Connection[]): boolean[] => connections.map((each) => each.closed);

  test('a new connection displaces the oldest unauthenticated one', () => {
    const limit = new ConnectionLimit<Connection>({ total: 4, unauthenticated: 4, perSource: 4 });
    const first = open(limit, 4, 'a');
    limit.authenticate(first[0] as Connection);
    const next = open(limit, 2, 'b');
    assert.deepEqual(closed(first), [false, true, true, false]);
    assert.deepEqual(closed(next), [false, false]);
    assert.equal(limit.size, 4);
  });

  test('authenticated connections are never displaced, so a new one is refused', () => {
    const limit = new ConnectionLimit<Connection>({ total: 2, unauthenticated: 1, perSource: 2 });
    const known = open(limit, 1);
    limit.authenticate(known[0] as Connection);
    const [second, third] = open(limit, 2) as [Connection, Connection];
    assert.deepEqual(closed([second, third]), [true, false]);
    limit.authenticate(third);
    assert.deepEqual(closed([...known, third, ...open(limit, 1)]), [false, false, true]);
    limit.remove(third);
    limit.remove(third);
    assert.deepEqual(closed(open(limit, 1)), [false]);
  });

  test('one party cannot protect all connections', () => {
    const limit = new ConnectionLimit<Connection>({
      total: 3,
      unauthenticated: 3,
      perSource: 3,
      perParty: 2,
    });
    const many = open(limit, 3);
    for (const each of many) limit.authenticate(each, 'a');
    const [next] = open(limit, 1) as [Connection];
    assert.deepEqual(closed([...many, next]), [false, false, true, false]);
    limit.remove(many[0] as Connection);
    limit.authenticate(next, 'a');
    assert.ok(limit.isAuthenticated(next));
  });

  test('a source at its limit displaces its own connections only', () => {
    const limit = new ConnectionLimit<Connection>({ total: 10, unauthenticated: 10, perSource: 2 });
    const other = open(limit, 1, 'a');
    const many = open(limit, 5, 'b');
    assert.deepEqual(closed(other), [false]);
    assert.deepEqual(closed(many), [true, true, true, false, false]);
    for (const each of many) limit.authenticate(each);
    assert.deepEqual(closed(open(limit, 1, 'b')), [true]);
    // Clients of a proxy share its address.
    assert.deepEqual(closed(open(limit, 5)), [false, false, false, false, false]);
  });

  test('idle connections do not displace authenticated ones from the same source', () => {
    const limits = { total: 10, unauthenticated: 5, perSource: 10, unauthenticatedPerSource: 2 };
    const limit = new ConnectionLimit<Connection>(limits);
    const [other, ...known] = [...open(limit, 1, 'b'), ...open(limit, 2, 'a')] as Connection[];
    for (const each of known) limit.authenticate(each);
    const idle = open(limit, 100, 'a');
    assert.equal(idle.filter((each) => !each.closed).length, 2);
    assert.deepEqual(closed([other as Connection, ...known]), [false, false, false]);
  });

  test('addresses that one client controls count as one source', () => {
    for (const [address, source] of [
      ['192.0.2.7', '192.0.2.7'],
      ['::ffff:192.0.2.7', '192.0.2.7'],
      ['::ffff:127.0.0.1', '127.0.0.0/8'],
      ['127.96.1.2', '127.0.0.0/8'],
      ['2001:db8:1:2:3:4:5:6', '2001:db8:1:2::/64'],
      ['2001:db8:1:2::6', '2001:db8:1:2::/64'],
      ['2001:db8::6', '2001:db8:0:0::/64'],
      ['::1', '0:0:0:0::/64'],
      ['fe80::', 'fe80:0:0:0::/64'],
    ] as const)
      assert.equal(sourceOf(address), source);
  });
});
