/**
 * Versions of objects: what is overwritten or deleted in a bucket that keeps versions can be read, listed and
 * removed.
 */
import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { after, before, test } from 'node:test';
import { startServer, type TestServer } from '../support/server.ts';
import { pattern } from './object-file.ts';
import { expectPut, expectRefusal, type Put, type Refused, type S3Call, s3Caller } from './s3-raw.ts';

let server: TestServer;
let s3: S3Call;
before(async () => {
  server = await startServer();
  s3 = s3Caller(server);
});
after(() => server.stop());

const refused: Refused = (...request) => expectRefusal(s3, ...request);
const put: Put = (...request) => expectPut(s3, ...request);
const withMd5 = (body: string) => ({ body, headers: { 'Content-MD5': hash('md5', body, 'base64') } });

async function setVersioning(bucket: string, status: string): Promise<void> {
  const body = `<VersioningConfiguration><Status>${status}</Status></VersioningConfiguration>`;
  assert.equal((await s3('PUT', `/${bucket}?versioning`, withMd5(body))).status, 200);
}
async function makeBucket(name: string, ...states: readonly string[]): Promise<void> {
  assert.equal((await s3('PUT', `/${name}`)).status, 200);
  for (const state of states) await setVersioning(name, state);
}
const putVersion = async (path: string, body: string | Buffer): Promise<string> =>
  String((await put(path, body)).headers['x-amz-version-id']);
const remove = async (path: string): Promise<readonly unknown[]> => {
  const { status, headers } = await s3('DELETE', path);
  assert.equal(status, 204);
  return [headers['x-amz-delete-marker'], headers['x-amz-version-id']];
};
const textOf = async (path: string): Promise<string> => {
  const { status, text, code } = await s3('GET', path);
  return status === 200 ? text : `${status} ${code}`;
};

interface Listed {
  readonly name: string;
  readonly next: string;
}
/** `key version`, with `*` for the latest and `-` for delete markers. */
async function list(path: string): Promise<Listed> {
  const { text, status } = await s3('GET', path);
  assert.equal(status, 200, text);
  const entries = [...text.matchAll(/<(Version|DeleteMarker|CommonPrefixes)>(.*?)<\/\1>/gs)].map(
    ([, kind, inner = '']) => {
      const of = (name: string) => new RegExp(`<${name}>(.*?)</${name}>`).exec(inner)?.[1];
      if (kind === 'CommonPrefixes') return of('Prefix');
      return `${of('Key')} ${of('VersionId')}${of('IsLatest') === 'true' ? '*' : ''}${kind === 'Version' ? '' : '-'}`;
    },
  );
  const marker = (name: string) => new RegExp(`<${name}>(.*?)</${name}>`).exec(text)?.[1];
  const key = marker('NextKeyMarker');
  const version = marker('NextVersionIdMarker');
  const next = key === undefined ? '' : `&key-marker=${key}${version ? `&version-id-marker=${version}` : ''}`;
  return { name: entries.join(', '), next };
}
const versionsIn = async (bucket: string, query = ''): Promise<string> =>
  (await list(`/${bucket}?versions${query}`)).name;

test('each write adds a version, and a deletion hides the object', async () => {
  await makeBucket('kept');
  await put('/kept/a', 'before');
  assert.match((await s3('GET', '/kept?versioning')).text, /<VersioningConfiguration xmlns="[^"]+"\/>$/);
  const nothing = { body: '<VersioningConfiguration/>' };
  await refused([400, 'IllegalVersioningConfigurationException'], 'PUT', '/kept?versioning', nothing);
  await setVersioning('kept', 'Enabled');
  assert.match((await s3('GET', '/kept?versioning')).text, /<Status>Enabled<\/Status>/);
  const large = pattern(200_000);
  const first = await putVersion('/kept/a', large);
  const second = await putVersion('/kept/a', 'second');
  assert.equal(await versionsIn('kept'), `a ${second}*, a ${first}, a null`);
  assert.equal(await textOf('/kept/a'), 'second');
  assert.equal(await textOf('/kept/a?versionId=null'), 'before');
  const older = await s3('GET', `/kept/a?versionId=${first}`);
  assert.ok(older.bytes.equals(large));
  assert.equal(older.headers['x-amz-version-id'], first);

  const [isMarker, marker] = await remove('/kept/a');
  assert.equal(isMarker, 'true');
  const hidden = await s3('GET', '/kept/a');
  assert.deepEqual(
    [hidden.status, hidden.code, hidden.headers['x-amz-delete-marker'], hidden.headers['x-amz-version-id']],
    [404, 'NoSuchKey', 'true', marker],
  );
  const ofMarker = await s3('GET', `/kept/a?versionId=${marker}`);
  assert.deepEqual(
    [ofMarker.status, ofMarker.code, ofMarker.headers['x-amz-delete-marker'], ofMarker.headers.allow],
    [405, 'MethodNotAllowed', 'true', 'DELETE'],
  );
  assert.equal(await versionsIn('kept'), `a ${marker}*-, a ${second}, a ${first}, a null`);
  assert.doesNotMatch((await s3('GET', '/kept')).text, /<Key>/);
  await refused([409, 'BucketNotEmpty'], 'DELETE', '/kept');

  assert.deepEqual(await remove(`/kept/a?versionId=${marker}`), ['true', marker]);
  assert.equal(await textOf('/kept/a'), 'second');
  assert.deepEqual(await remove(`/kept/a?versionId=${second}`), [undefined, second]);
  assert.ok((await s3('GET', '/kept/a')).bytes.equals(large));
  await refused([404, 'NoSuchVersion'], 'GET', `/kept/a?versionId=${second}`);
  await refused([400, 'InvalidArgument'], 'GET', '/kept/a?versionId=some');
  assert.deepEqual(await remove(`/kept/a?versionId=${second}`), [undefined, second]);
  await remove(`/kept/a?versionId=${first}`);
  await remove('/kept/a?versionId=null');
  assert.equal(await versionsIn('kept'), '');
  assert.equal((await s3('DELETE', '/kept')).status, 204);
});

test('while versioning is suspended, writes and deletions replace only the null version', async () => {
  await makeBucket('paused', 'Enabled');
  const kept = await putVersion('/paused/a', 'kept');
  await setVersioning('paused', 'Suspended');
  assert.equal(await putVersion('/paused/a', 'one'), 'undefined');
  await put('/paused/a', 'two');
  assert.equal(await versionsIn('paused'), `a null*, a ${kept}`);
  assert.deepEqual(await remove('/paused/a'), ['true', 'null']);
  assert.deepEqual(await remove('/paused/a'), ['true', 'null']);
  assert.equal(await versionsIn('paused'), `a null*-, a ${kept}`);
  await setVersioning('paused', 'Enabled');
  const last = await putVersion('/paused/a', 'last');
  assert.equal(await versionsIn('paused'), `a ${last}*, a null-, a ${kept}`);
  await setVersioning('paused', 'Suspended');
  await put('/paused/a', 'three');
  assert.equal(await versionsIn('paused'), `a null*, a ${last}, a ${kept}`);
  await remove('/paused/a?versionId=null');
  assert.equal(await textOf('/paused/a'), 'last');
});

test('a batch delete may name several versions of one object', async () => {
  await makeBucket('many', 'Enabled');
  const ids: string[] = [];
  for (const body of ['1', '2', '3', '4']) ids.push(await putVersion('/many/a', body));
  const named = [ids[3], ids[2], ids[0]].map(
    (id) => `<Object><Key>a</Key><VersionId>${id}</VersionId></Object>`,
  );
  const { text } = await s3('POST', '/many?delete', withMd5(`<Delete>${named.join('')}</Delete>`));
  assert.equal(text.match(/<VersionId>/g)?.length, 3, text);
  assert.equal(await textOf('/many/a'), '2');
  assert.equal(await versionsIn('many'), `a ${ids[1]}*`);
  const hidden = await s3(
    'POST',
    '/many?delete',
    withMd5('<Delete><Object><Key>a</Key></Object><Object><Key>never</Key></Object></Delete>'),
  );
  assert.equal(hidden.text.match(/<DeleteMarkerVersionId>/g)?.length, 2, hidden.text);
  assert.match(await versionsIn('many'), /^a \w+\*-, a \w+, never \w+\*-$/);
});

test('versions are listed in key order, in pages of any size', async () => {
  await makeBucket('pages');
  await put('/pages/b', 'null');
  await setVersioning('pages', 'Enabled');
  // U+0001 separates keys from versions in the index.
  for (const key of ['b', 'a/1', 'a/2', 'b%01', 'b%01c', 'b', 'c', 'b', 'a/1'])
    await put(`/pages/${key}`, key);
  await remove('/pages/c');
  const whole = (await versionsIn('pages', '&encoding-type=url')).split(', ');
  assert.deepEqual(
    whole.map((each) => each.replace(/ [0-9a-f]{32}/, '')),
    ['a/1*', 'a/1', 'a/2*', 'b*', 'b', 'b', 'b null', 'b%01*', 'b%01c*', 'c*-', 'c'],
  );
  for (const size of [1, 2, 3, 5]) {
    const found: string[] = [];
    for (let next = '&'; next !== ''; ) {
      const page = await list(`/pages?versions&encoding-type=url&max-keys=${size}${next}`);
      found.push(page.name);
      next = page.next;
    }
    assert.deepEqual(found.join(', ').split(', ').toSorted(), whole.toSorted(), `${size} at once`);
  }
  assert.match(await versionsIn('pages', '&delimiter=/&max-keys=2'), /^b \w+\*, a\/$/);
  assert.match(await versionsIn('pages', '&delimiter=/&key-marker=a/&max-keys=1'), /^b \w+\*$/);
  assert.match(await versionsIn('pages', '&prefix=a/2'), /^a\/2 \w+\*$/);
  assert.equal((await versionsIn('pages', '&key-marker=b&prefix=b')).split(', ').length, 2);
  await refused([400, 'InvalidArgument'], 'GET', '/pages?versions&version-id-marker=null');
});

test('a client that deletes each page before it asks for the next one sees every version', async () => {
  await makeBucket('emptied');
  await put('/emptied/key', 'x');
  await setVersioning('emptied', 'Enabled');
  const expected = ['key null*'];
  for (const isMarker of [false, true, false, false]) {
    const id = isMarker ? (await remove('/emptied/key'))[1] : await putVersion('/emptied/key', 'x');
    expected.unshift(`key ${id}*${isMarker ? '-' : ''}`);
  }
  const found: string[] = [];
  for (let next = '&'; next !== ''; ) {
    const page = await list(`/emptied?versions&max-keys=1${next}`);
    found.push(page.name);
    await remove(`/emptied/key?versionId=${/ (\w+)/.exec(page.name)?.[1]}`);
    next = page.next;
    assert.equal(
      await versionsIn('emptied', `&prefix=other${next}`),
      '',
      'a marker does not widen the prefix',
    );
  }
  assert.deepEqual(found, expected);
});

test('a listing from a marker within a common prefix resumes after the prefix', async () => {
  await makeBucket('markers');
  // The expected listings are S3's, as other projects report them.
  for (const key of ['a/1', 'a/2', 'file1', 'file2']) {
    await put(`/markers/folder/${key}`, 'x');
    assert.equal((await s3('POST', `/markers/folder/${key}?uploads`)).status, 200);
  }
  const query = 'prefix=folder/&delimiter=/';
  for (const path of [
    `?${query}&max-keys=1&marker=folder/a/1`,
    `?versions&${query}&max-keys=1&key-marker=folder/a/1`,
    `?uploads&${query}&max-uploads=1&key-marker=folder/a/1`,
  ]) {
    const { text } = await s3('GET', `/markers${path}`);
    const listed = [...text.matchAll(/<Key>(.*?)<|<CommonPrefixes><Prefix>(.*?)</g)].map(
      ([, key, common]) => key ?? common,
    );
    assert.deepEqual(listed, ['folder/file1'], path);
  }
});

test('an older version can be copied, and the response names that version', async () => {
  await makeBucket('source', 'Enabled');
  const old = await putVersion('/source/a', 'old');
  await put('/source/a', 'new');
  const headers = { 'x-amz-copy-source': `/source/a?versionId=${old}` };
  const copy = await s3('PUT', '/source/a', { headers });
  assert.equal(copy.headers['x-amz-copy-source-version-id'], old, copy.text);
  assert.equal(await textOf('/source/a'), 'old');
  const about = await s3('GET', `/source/a?attributes&versionId=${old}`, {
    headers: { 'x-amz-object-attributes': 'ObjectSize' },
  });
  assert.deepEqual([about.headers['x-amz-version-id'], /<ObjectSize>3</.test(about.text)], [old, true]);
});

test('a version that a policy makes unreadable cannot be copied or described', async () => {
  await makeBucket('withheld', 'Enabled');
  const version = await putVersion('/withheld/a', 'old');
  await put('/withheld/a', 'new');
  const policy = {
    Version: '2012-10-17',
    Statement: [
      {
        Effect: 'Deny',
        Principal: '*',
        Action: 's3:GetObjectVersion',
        Resource: 'arn:aws:s3:::withheld/*',
        Condition: { StringEquals: { 's3:VersionId': version } },
      },
    ],
  };
  assert.equal((await s3('PUT', '/withheld?policy', withMd5(JSON.stringify(policy)))).status, 204);
  await refused([403, 'AccessDenied'], 'GET', `/withheld/a?versionId=${version}`);
  const headers = { 'x-amz-copy-source': `/withheld/a?versionId=${version}` };
  await refused([403, 'AccessDenied'], 'PUT', '/withheld/b', { headers });
  // Size and checksums say much about what is in it.
  const about = { headers: { 'x-amz-object-attributes': 'Checksum' } };
  await refused([403, 'AccessDenied'], 'GET', `/withheld/a?attributes&versionId=${version}`, about);
});

test('concurrent changes of one object store each version exactly once', async () => {
  await makeBucket('busy', 'Enabled');
  const ids = new Set<string>();
  const put = async (i: number) => void ids.add(await putVersion('/busy/a', `${i}`));
  const hide = async () => void ids.add(String((await remove('/busy/a'))[1]));
  await Promise.all(Array.from({ length: 24 }, (_, i) => (i % 3 === 0 ? hide() : put(i))));
  const listed = (await versionsIn('busy')).split(', ');
  assert.equal(listed.filter((each) => each.includes('*')).length, 1);
  assert.deepEqual(listed.map((each) => each.split(/[ *-]+/)[1]).toSorted(), [...ids].toSorted());
  await Promise.all([...ids].map((id) => remove(`/busy/a?versionId=${id}`)));
  assert.equal(await versionsIn('busy'), '');
});

test('MFA delete is refused with an error that names it', async () => {
  await makeBucket('mfa');
  const body =
    '<VersioningConfiguration><Status>Enabled</Status><MfaDelete>Enabled</MfaDelete></VersioningConfiguration>';
  const { status, text } = await s3('PUT', '/mfa?versioning', withMd5(body));
  assert.equal(status, 501);
  assert.match(text, /MfaDelete/);
});
