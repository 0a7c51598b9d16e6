/**
 * A real HSM that then tries everything that the sandbox must refuse. test/keys/hsm/sandbox.test.ts starts
 * it.
 */
import '../../src/keys/hsm/main.ts';
import './sandbox-attempts.ts';
