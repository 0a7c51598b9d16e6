import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { chmodSync, mkdirSync, mkdtempSync, readFileSync, rmSync, utimesSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { gunzipSync } from 'node:zlib';
import { unpackTar } from 'modern-tar';

const tool = join(import.meta.dirname, '../../tools/release/archive.ts');

test("an archive does not depend on the builder's folder, umask, time zone or file times", async (t) => {
  const pack = (names: string[], umask: number, time: number, TZ: string): Buffer => {
    const cwd = mkdtempSync(join(tmpdir(), 'lockholm-archive-'));
    t.after(() => rmSync(cwd, { recursive: true }));
    mkdirSync(join(cwd, 'top', 'bin'), { recursive: true, mode: 0o777 & ~umask });
    for (const name of names) {
      const path = join(cwd, 'top', name);
      writeFileSync(path, name);
      chmodSync(path, (name === 'bin/run' ? 0o777 : 0o666) & ~umask);
      utimesSync(path, time, time);
    }
    execFileSync(process.execPath, [tool, join(cwd, 'top'), 'top.tgz', '6'], { cwd, env: { TZ } });
    return readFileSync(join(cwd, 'top.tgz'));
  };
  const archive = pack(['text', 'bin/run'], 0o077, 1e9, 'Asia/Tokyo');
  assert.deepEqual(pack(['bin/run', 'text'], 0o002, 2e9, 'UTC'), archive);
  const headers = (await unpackTar(gunzipSync(archive))).map(({ header }) => header);
  assert.deepEqual(
    headers.map(({ name, mode }) => `${name} ${mode?.toString(8)}`),
    ['top/ 755', 'top/bin/ 755', 'top/bin/run 755', 'top/text 644'],
  );
  for (const { uid, gid, mtime } of headers)
    assert.deepEqual([uid, gid, mtime?.getUTCFullYear()], [0, 0, 1985]);
});
