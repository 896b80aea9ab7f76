import { render } from 'preact';
import { stayConnected } from './agent/connection.js';
import { followAddress } from './browser/route.js';
import { Frame } from './frame/frame.js';
import { handleKey } from './frame/keys.js';

followAddress();
stayConnected();
addEventListener('keydown', handleKey);
render(<Frame />, document.body);
