import '@cloudscape-design/global-styles/index.css';
import './app/console.css';
import { StrictMode } from 'react';
import { createRoot } from 'react-dom/client';
import { App } from './app/app.tsx';
import { CALLBACK_PATH, finishCallback } from './sign-in/oidc.ts';
import { startSession } from './sign-in/start.ts';

async function start(): Promise<void> {
  await startSession();
  createRoot(document.getElementById('root') ?? document.body).render(
    <StrictMode>
      <App />
    </StrictMode>,
  );
}

// The address has been given a Region by now.
if (location.pathname.endsWith(CALLBACK_PATH)) finishCallback();
else void start();
