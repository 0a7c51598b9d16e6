/**
 * The jobs that `--skip-long` leaves out, so that a run fits the time of CI on two slow cores. Each one
 * repeats under load, on another platform, with another client or on other data what other tests check,
 * needs a heavy outside program, or tests a tool for developers. The gate selects them as usual, and `--all`
 * alone runs them all, as the shards on GitHub do.
 */
import type { Job } from './plan.ts';

const LONG_STAGES = ['two nodes'];

const LONG_FILES = [
  'test/audit-verifier/verify-log.system.test.ts',
  'test/backup/bucket.system.test.ts',
  'test/backup/damaged-content.system.test.ts',
  'test/backup/damaged-volumes.system.test.ts',
  'test/backup/histories-walk.system.test.ts',
  'test/backup/last-copies.system.test.ts',
  'test/backup/lost-files/certificates-and-seal.system.test.ts',
  'test/backup/lost-files/checks.system.test.ts',
  'test/backup/lost-files/database.system.test.ts',
  'test/backup/lost-files/journal.system.test.ts',
  'test/backup/lost-files/objects.system.test.ts',
  'test/backup/lost-files/recover.system.test.ts',
  'test/backup/lost-files/volume-files.system.test.ts',
  'test/backup/lost-files/volumes.system.test.ts',
  'test/backup/nodes.system.test.ts',
  'test/backup/store-outages.system.test.ts',
  'test/backup/volume-host.system.test.ts',
  'test/cli/init-restore-printed.system.test.ts',
  'test/cli/on-premises-secrets.system.test.ts',
  'test/cli/restored-settings-rollback.system.test.ts',
  'test/cli/restored-settings.system.test.ts',
  'test/cloudhsm/losses/last-copy.system.test.ts',
  'test/cloudhsm/losses/lost-server.system.test.ts',
  'test/cloudhsm/losses/new-chain.system.test.ts',
  'test/cloudhsm/losses/on-operator-host.system.test.ts',
  'test/cloudhsm/losses/on-server.system.test.ts',
  'test/cloudhsm/losses/on-tenant-host.system.test.ts',
  'test/cloudhsm/losses/reverted.system.test.ts',
  'test/console/accidents.system.test.ts',
  'test/console/current-state.system.test.ts',
  'test/console/deleted-cluster.system.test.ts',
  'test/console/effects.system.test.ts',
  'test/console/interruptions.system.test.ts',
  'test/console/large-bucket.system.test.ts',
  'test/console/mistakes.system.test.ts',
  'test/console/outside-services.system.test.ts',
  'test/console/tables.system.test.ts',
  'test/console/tour.system.test.ts',
  'test/custody-aws/moto.system.test.ts',
  'test/custody-report/own-hsms-steps.system.test.ts',
  'test/custody-report/premises.system.test.ts',
  'test/custody-report/real-options-hosts.system.test.ts',
  'test/custody-report/remediations.system.test.ts',
  'test/custody-report/set-ups.system.test.ts',
  'test/custody-report/who-can.system.test.ts',
  'test/ebs/holders.system.test.ts',
  'test/ebs/mounted-credentials.system.test.ts',
  'test/ebs/mounted.system.test.ts',
  'test/ebs/rotation.system.test.ts',
  'test/operator/monitoring/alerts.system.test.ts',
  'test/platform/bucket/objects.system.test.ts',
  'test/recovery/connection-keys.system.test.ts',
  'test/seal-rotation/saving.system.test.ts',
  'test/system/clients/bun-and-cli-v2.system.test.ts',
  'test/system/docs/go-client.system.test.ts',
  'test/system/docs/hsm.system.test.ts',
  'test/system/docs/install.system.test.ts',
  'test/system/docs/new-service.system.test.ts',
  'test/system/docs/recipes.system.test.ts',
  'test/system/docs/who-can-read-it.system.test.ts',
  'test/system/events/events.system.test.ts',
  'test/system/examples/memory.system.test.ts',
  'test/system/examples/terraform.system.test.ts',
  'test/system/fixtures/0.7.0.system.test.ts',
  'test/system/fixtures/0.8.0.system.test.ts',
  'test/system/fixtures/0.9.0.system.test.ts',
  'test/system/fixtures/0.10.0.system.test.ts',
  'test/system/listing-memory.system.test.ts',
  'test/system/migrate/seaweedfs.system.test.ts',
  'test/system/retrieve/key-store.system.test.ts',
  'test/tools/cluster/command.system.test.ts',
];

export const isLong = ({ stage, name }: Job): boolean =>
  LONG_STAGES.includes(stage) || LONG_FILES.includes(name);

/** The note in the summary of a run without them. */
export const LONG_JOBS_NOTE = `Left out, because they are long:
  ${[...LONG_STAGES, ...LONG_FILES].join('\n  ')}
To run those too: npm run verify -- --all`;
