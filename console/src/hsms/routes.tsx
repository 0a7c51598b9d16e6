/**
 * The routes of the HSM clusters section. For a task that needs a password or the code that unlocks the HSMs,
 * the pages show a command, so that no such secret enters the browser.
 */
import { Route, Routes } from 'react-router';
import { NotFound } from '../components/not-found.tsx';
import { ClusterPage, ClustersPage } from './clusters.tsx';

export default function HsmRoutes() {
  return (
    <Routes>
      <Route index element={<ClustersPage />} />
      <Route path=":id" element={<ClusterPage />} />
      <Route path="*" element={<NotFound />} />
    </Routes>
  );
}
