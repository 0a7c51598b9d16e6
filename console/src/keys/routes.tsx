/** The routes of the Keys section: KMS keys and custom key stores. */
import { Route, Routes } from 'react-router';
import { NotFound } from '../components/not-found.tsx';
import { KeyStorePage, KeyStoresPage } from '../hsms/key-stores.tsx';
import { CreateKeyPage } from './create/wizard.tsx';
import { KeyPage } from './key-page.tsx';
import { AwsManagedKeysPage, CustomerManagedKeysPage } from './lists.tsx';

export default function KeyRoutes() {
  return (
    <Routes>
      <Route index element={<CustomerManagedKeysPage />} />
      <Route path="aws-managed" element={<AwsManagedKeysPage />} />
      <Route path="stores" element={<KeyStoresPage />} />
      <Route path="stores/:id" element={<KeyStorePage />} />
      <Route path="create" element={<CreateKeyPage />} />
      <Route path=":id" element={<KeyPage />} />
      <Route path="*" element={<NotFound />} />
    </Routes>
  );
}
