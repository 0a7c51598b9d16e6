import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { truncateSync } from 'node:fs';
import { after, before, test } from 'node:test';
import { promisify } from 'node:util';
import { requirePrograms } from '../../support/programs.ts';
import { python } from '../clients/environment.ts';
import { argumentsOf, type Job, programs } from './programs.ts';
import { Workshop } from './workshop.ts';

// Subjects: examples/
await requirePrograms('python-clients', 'bash', 'openssl');

let workshop: Workshop;
before(async () => {
  workshop = await Workshop.open();
});
after(() => workshop.close());

const MiB = 1024 * 1024;
/** Node lets about 64 MiB of unused buffers pile up before it collects them. */
const large = 128 * MiB;

/** Runs its arguments and prints the most memory that a process of them held, in bytes. */
const measure = `
import resource, subprocess, sys
subprocess.run(sys.argv[1:], check=True)
peak = resource.getrusage(resource.RUSAGE_CHILDREN).ru_maxrss
print(peak if sys.platform == 'darwin' else peak * 1024)
`;

for (const program of programs) {
  test(`${program.name} uses less memory than the size of the file`, async () => {
    const peak = async (job: Job): Promise<number> => {
      const { stdout } = await promisify(execFile)(python, ['-c', measure, ...argumentsOf(program, job)], {
        env: workshop.env,
      });
      return Number(stdout);
    };
    const encrypt = (size: number) => {
      const source = workshop.write(Buffer.alloc(0));
      truncateSync(source, size);
      return () => ({ action: 'encrypt', source, target: workshop.path('encrypted') }) as const;
    };
    const least = await peak(encrypt(0)());
    /** On a busy machine a run may hold what was not collected yet. */
    const holdsLess = async (job: () => Job): Promise<Job> => {
      for (let runs = 1; ; runs++) {
        const done = job();
        const more = (await peak(done)) - least;
        if (more < large) return done;
        assert.ok(runs < 4, `${more / MiB} MiB more than for an empty file`);
      }
    };
    const { target: source } = await holdsLess(encrypt(large));
    await holdsLess(() => ({ action: 'decrypt', source, target: workshop.path('plain') }));
  });
}
