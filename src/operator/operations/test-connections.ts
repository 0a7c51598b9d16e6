import { listOf, structure, text } from '@lockholm/base/aws/operator-shapes';
import { operatorOperation } from '@lockholm/platform/service/operator/operation';
import type { Settings } from '@lockholm/settings/settings';
import { testDependencies } from '../dependencies.ts';

/**
 * Connects to each service that the settings in force name, for `lockholm doctor`. Only the server has its
 * own user, sandbox, environment and approved settings, so a CLI command cannot test the same thing.
 */
export const testConnections = (settings: () => Settings) =>
  operatorOperation({
    name: 'TestConnections',
    input: structure({}),
    output: structure({
      Dependencies: listOf(
        structure({ Setting: text, Target: text, Problem: text, Checksum: text, ProbeFailure: text }, [
          'Problem',
          'Checksum',
          'ProbeFailure',
        ]),
      ),
    }),
    readOnly: true,
    audit: [],
    run: async () => ({ Dependencies: await testDependencies(settings()) }),
  });
