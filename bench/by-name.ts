/** npm run bench: runs the benchmark that the first argument names, or else the comparison in main.ts. */
import { main } from '../tools/bootstrap/project.mjs';
import { listNames, type NamedPrograms, runNamed } from '../tools/test/named-programs.ts';

const benchmarks: NamedPrograms = {
  aged: { file: 'bench/aged.ts', about: 'a server with 100 million past calls', needsBuild: true },
  aws: { file: 'bench/aws-report.ts', about: 'the report on a large AWS account', needsBuild: true },
  bucket: { file: 'bench/bucket.ts', about: 'large objects that are kept in a bucket', needsBuild: true },
  ceilings: { file: 'bench/ceilings.ts', about: 'the commit lock and the leader', needsBuild: true },
  nodes: { file: 'bench/nodes.ts', about: 'the CPU time of calls on SQLite and on nodes', needsBuild: true },
  order: { file: 'bench/order.ts', about: 'a legal order over much data' },
  organization: { file: 'bench/aws-organization.ts', about: 'reading 50 AWS accounts', needsBuild: true },
  start: { file: 'bench/start.ts', about: 'a start after a stop and after a kill', needsBuild: true },
  verify: { file: 'bench/verify.ts', about: 'verifying a long audit log' },
};

await main(async () => {
  const args = process.argv.slice(2);
  if (args[0] === undefined || args[0].startsWith('-')) {
    await import('./main.ts');
    if (args.includes('--help')) console.log(`\n${listNames('bench', benchmarks)}`);
  } else process.exitCode = await runNamed('bench', benchmarks, args);
});
