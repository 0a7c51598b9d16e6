/** The check `swap` of `doctor`, on copies of the kernel's files. Real swap would affect all tests. */
import assert from 'node:assert/strict';
import { mkdirSync, mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { test } from 'node:test';
import { mountOf } from '../../src/base/files/disks.ts';
import { checkSwap } from '../../src/cli/doctor/checks/swap.ts';
import { examine } from '../../src/cli/doctor/examine.ts';
import { machineKinds } from '../../src/platform/machines/kinds.ts';
import { machineState, serveMachineSocket } from '../../src/server/supervisor/machine-socket.ts';
import { loadSettings } from '../../src/settings/settings.ts';

type Files = Readonly<Record<string, string>>;

const swaps = (...lines: readonly string[]): Files => ({
  'proc/swaps': [
    'Filename\tType\tSize\tUsed\tPriority',
    ...lines.map((line) => `${line}\t1024\t0\t-2`),
    '',
  ].join('\n'),
});
const BLOCK = 'sys/class/block';
const SLICE = 'sys/fs/cgroup/system.slice';
const SERVICE = `${SLICE}/lockholm.service`;
const CGROUP = `proc/${process.pid}/cgroup`;
const LUKS = 'CRYPT-LUKS2-0123-root';

/** A service without a swap limit, on a machine with an unencrypted swap partition. */
const EXPOSED: Files = {
  ...swaps('/dev/sda2 partition'),
  'proc/self/status': '',
  [`${BLOCK}/sda2/partition`]: '2',
  [CGROUP]: '0::/system.slice/lockholm.service\n',
  [`${SERVICE}/memory.swap.max`]: 'max\n',
  [`${SERVICE}/memory.swap.current`]: '0\n',
};
const unitWith = (limit: string) => `UnitFileState=enabled\nMainPID=${process.pid}\nMemorySwapMax=${limit}`;

/** Runs the check. `unit` is the output of `systemctl show`. A host reports its own process. */
async function check(files: Files, unit?: string, state: 'host' | 'sealed' | 'stopped' = 'host') {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'lockholm-swap-'));
  const cwd = folder.path;
  for (const [name, text] of Object.entries({ ...EXPOSED, ...files })) {
    mkdirSync(dirname(join(cwd, name)), { recursive: true });
    writeFileSync(join(cwd, name), text);
  }
  const doctorContext = await examine(
    { data: cwd },
    {
      settings: (flags) => loadSettings({ flags, env: {}, cwd }),
      startProblems: async () => [],
      describeSeal: () => Promise.reject(new Error('There is no seal.')),
    },
  );
  await using closing = new AsyncDisposableStack();
  if (state === 'host') closing.defer(await serveMachineSocket(cwd, () => machineState('', [])));
  const kind = state === 'host' ? 'volume-host' : undefined;
  const outage = { reason: '', isRunning: state !== 'stopped' };
  return await checkSwap({ ...doctorContext, kind, outage, manager: [], query: () => unit }, cwd);
}

const onMapper = (files: Files): Files => ({ ...swaps('/dev/dm-1 partition'), ...files });
const swapFile = swaps(`${import.meta.filename.replaceAll(' ', '\\040')} file`);
const uuidUnderFile = `sys/dev/block/${mountOf(import.meta.filename)?.device}/dm/uuid`;

const cases: readonly (readonly [string, Files, 'ok' | 'problem'])[] = [
  ['no swap', swaps(), 'ok'],
  ['a plain partition', {}, 'problem'],
  ['dm-crypt with a random key', onMapper({ [`${BLOCK}/dm-1/dm/uuid`]: 'CRYPT-PLAIN-swap' }), 'ok'],
  ['dm-integrity', onMapper({ [`${BLOCK}/dm-1/dm/uuid`]: 'CRYPT-INTEGRITY-swap' }), 'problem'],
  ['LVM on LUKS', onMapper({ [`${BLOCK}/dm-1/slaves/dm-0/dm/uuid`]: LUKS }), 'ok'],
  [
    'LVM on LUKS and a plain disk',
    onMapper({ [`${BLOCK}/dm-1/slaves/dm-0/dm/uuid`]: LUKS, [`${BLOCK}/dm-1/slaves/sdb/size`]: '1' }),
    'problem',
  ],
  [
    'LUKS by its name in /dev/mapper',
    {
      ...swaps('/dev/mapper/swap partition'),
      [`${BLOCK}/dm-1/dm/name`]: 'swap',
      [`${BLOCK}/dm-1/dm/uuid`]: LUKS,
    },
    'ok',
  ],
  ['zram', { ...swaps('/dev/zram0 partition'), [`${BLOCK}/zram0/backing_dev`]: 'none' }, 'ok'],
  [
    'zram with writeback',
    { ...swaps('/dev/zram0 partition'), [`${BLOCK}/zram0/backing_dev`]: '/dev/sda2' },
    'problem',
  ],
  [
    'zram beside a plain partition',
    { ...swaps('/dev/zram0 partition', '/dev/sda2 partition'), [`${BLOCK}/zram0/backing_dev`]: 'none' },
    'problem',
  ],
  ['a file on a plain disk', swapFile, 'problem'],
  ['a file on LUKS', { ...swapFile, [uuidUnderFile]: LUKS }, process.platform === 'linux' ? 'ok' : 'problem'],
  [
    'a file that is not visible',
    { ...swaps(`${import.meta.filename.replaceAll(' ', '\\040')}.host file`), [uuidUnderFile]: LUKS },
    'problem',
  ],
  ['a limit of the service', { [`${SERVICE}/memory.swap.max`]: '0\n' }, 'ok'],
  ['a limit of its slice', { [`${SLICE}/memory.swap.max`]: '0\n' }, 'ok'],
  ['a limit above zero', { [`${SERVICE}/memory.swap.max`]: '4096\n' }, 'problem'],
  ['a limit of the container', { [CGROUP]: '0::/\n', 'sys/fs/cgroup/memory.swap.max': '0\n' }, 'ok'],
  [
    'a limit of another container',
    { [CGROUP]: '0::/../other\n', 'sys/fs/cgroup/memory.swap.max': '0\n' },
    'problem',
  ],
  [
    'memory that was swapped before the limit',
    { [`${SERVICE}/memory.swap.max`]: '0\n', [`${SERVICE}/memory.swap.current`]: '4096\n' },
    'problem',
  ],
];
for (const [name, files, level] of cases)
  test(`${name}: ${level}`, async () => assert.equal((await check(files)).Level, level));

test('a unit without a swap limit gets the command that sets the limit, whether or not it runs', async () => {
  for (const state of ['host', 'sealed', 'stopped'] as const)
    assert.equal(
      (await check({}, unitWith('infinity'), state)).Command,
      'systemctl set-property lockholm MemorySwapMax=0',
    );
});

test('a limit in the unit does not pass unless the kernel enforces it', async () => {
  const cgroupV1 = { [CGROUP]: '4:memory:/system.slice/lockholm.service\n0::/\n' };
  assert.equal((await check(cgroupV1, unitWith('0'))).Command, 'swapoff /dev/sda2');
  assert.equal((await check({}, unitWith('0'), 'stopped')).Level, 'skipped');
  assert.equal((await check({}, undefined, 'sealed')).Level, 'problem');
});

test('doctor checks swap on every kind of host', () => {
  for (const { checks } of Object.values(machineKinds)) assert.ok(checks.includes('swap'));
});
