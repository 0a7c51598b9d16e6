/** The routes of the pages for EBS volumes and snapshots. */
import { Route, Routes } from 'react-router';
import { NotFound } from '../components/not-found.tsx';
import { CreateVolumePage } from './create.tsx';
import { SnapshotPage, SnapshotsPage } from './snapshots.tsx';
import { VolumePage, VolumesPage } from './volumes.tsx';

export default function VolumeRoutes() {
  return (
    <Routes>
      <Route index element={<VolumesPage />} />
      <Route path="create" element={<CreateVolumePage />} />
      <Route path="snapshots" element={<SnapshotsPage />} />
      <Route path="snapshots/:id" element={<SnapshotPage />} />
      <Route path=":id" element={<VolumePage />} />
      <Route path="*" element={<NotFound />} />
    </Routes>
  );
}
