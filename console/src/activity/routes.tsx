/** The routes of the Activity section: the audit log, key usage and the operator's actions. */
import { Route, Routes } from 'react-router';
import { NotFound } from '../components/not-found.tsx';
import { KeyUsePage } from './key-use.tsx';
import { LogPage } from './log.tsx';
import { OperatorPage } from './operator.tsx';

export default function ActivityRoutes() {
  return (
    <Routes>
      <Route index element={<LogPage />} />
      <Route path="key-use" element={<KeyUsePage />} />
      <Route path="operator" element={<OperatorPage />} />
      <Route path="*" element={<NotFound />} />
    </Routes>
  );
}
