// The entry point of the web console.

import { render } from 'preact';
import { App } from './app.tsx';
import { endpointOf } from './connection.ts';

render(<App endpoint={endpointOf(location)} />, document.body);
