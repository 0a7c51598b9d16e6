import Box from '@cloudscape-design/components/box';
import Button from '@cloudscape-design/components/button';
import Container from '@cloudscape-design/components/container';
import FormField from '@cloudscape-design/components/form-field';
import Header from '@cloudscape-design/components/header';
import Input from '@cloudscape-design/components/input';
import Modal from '@cloudscape-design/components/modal';
import SpaceBetween from '@cloudscape-design/components/space-between';
import { useState } from 'react';
import { ErrorAlert } from '../components/error-alert.tsx';
import { signIn } from './sign-in.ts';

export const SignInPage = () => (
  <main className="sign-in">
    <Container header={<Header variant="h1">Sign in to Lockholm</Header>}>
      <AccessKeyForm />
    </Container>
  </main>
);

/** Covers the page, which keeps its state. */
export const SignInDialog = () => (
  <Modal visible header="Your sign-in has expired">
    <Box variant="p">Sign in again to continue. Nothing that you have entered is lost.</Box>
    <AccessKeyForm />
  </Modal>
);

function AccessKeyForm() {
  const [accessKeyId, setAccessKeyId] = useState('');
  const [secret, setSecret] = useState('');
  const [error, setError] = useState<Error>();
  return (
    <form
      onSubmit={(event) => {
        event.preventDefault();
        signIn({ accessKeyId: accessKeyId.trim(), secretAccessKey: secret.trim() }).catch(setError);
      }}
    >
      <SpaceBetween size="m">
        <FormField label="Access key ID">
          <Input value={accessKeyId} onChange={({ detail }) => setAccessKeyId(detail.value)} />
        </FormField>
        <FormField label="Secret access key">
          <Input type="password" value={secret} onChange={({ detail }) => setSecret(detail.value)} />
        </FormField>
        {error && <ErrorAlert error={error} />}
        <Button variant="primary">Sign in</Button>
      </SpaceBetween>
    </form>
  );
}
