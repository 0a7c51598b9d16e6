/** The volume host: a process that owns the files of volumes and serves them over NBD. */
import { exitWithParent } from '../engine/protocol/parent.ts';

exitWithParent();
