/** The routes of the Buckets section: the list of buckets, the form for a new one, and each bucket's page. */
import { Route, Routes } from 'react-router';
import { NotFound } from '../components/not-found.tsx';
import { BucketPage } from './bucket-page.tsx';
import { CreateBucketPage } from './create.tsx';
import { BucketsPage } from './list.tsx';

export default function BucketRoutes() {
  return (
    <Routes>
      <Route index element={<BucketsPage />} />
      {/* No bucket can have this name. */}
      <Route path="_create" element={<CreateBucketPage />} />
      <Route path=":bucket" element={<BucketPage />} />
      <Route path="*" element={<NotFound />} />
    </Routes>
  );
}
