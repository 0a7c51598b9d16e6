/**
 * A real engine, that then tries what the sandbox must refuse. Started by test/keys/engine/sandbox.test.ts.
 */
import '../../src/keys/engine/main.ts';
import './sandbox-attempts.ts';
