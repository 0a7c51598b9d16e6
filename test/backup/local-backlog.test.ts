import { LocalBacklog } from '../../src/backup/write/local-backlog.ts';
import { temporaryStore } from '../platform/database/temporary.ts';
import { backlogSuite } from './backlog-suite.ts';

backlogSuite('backup of SQLite', temporaryStore, (store, data) => new LocalBacklog(store, data));
