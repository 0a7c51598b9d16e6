import { conditionsSuite } from './conditions-suite.ts';
import { ledgerSuite } from './ledger-suite.ts';
import { storeSuite } from './suite.ts';
import { temporaryStore } from './temporary.ts';

storeSuite('store on SQLite', () => temporaryStore());
ledgerSuite('store on SQLite', () => temporaryStore());
conditionsSuite('store on SQLite', () => temporaryStore());
