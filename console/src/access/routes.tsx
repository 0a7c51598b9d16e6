/** The routes of the Access section: SSO users ("People"), IAM users, roles, groups and policies. */
import { Navigate, Route, Routes } from 'react-router';
import { NotFound } from '../components/not-found.tsx';
import { GroupPage, RolePage, UserPage } from './entities.tsx';
import { GroupsPage, PoliciesPage, RolesPage, UsersPage } from './lists.tsx';
import { PeoplePage } from './people.tsx';
import { CreatePolicyPage, PolicyPage } from './policies.tsx';

export default function AccessRoutes() {
  return (
    <Routes>
      <Route index element={<Navigate to="users" replace />} />
      <Route path="people" element={<PeoplePage />} />
      <Route path="users" element={<UsersPage />} />
      <Route path="users/:name" element={<UserPage />} />
      <Route path="groups" element={<GroupsPage />} />
      <Route path="groups/:name" element={<GroupPage />} />
      <Route path="roles" element={<RolesPage />} />
      <Route path="roles/:name" element={<RolePage />} />
      <Route path="policies" element={<PoliciesPage />} />
      <Route path="policies/create" element={<CreatePolicyPage />} />
      <Route path="policies/:arn" element={<PolicyPage />} />
      <Route path="*" element={<NotFound />} />
    </Routes>
  );
}
