import { options, render } from 'preact';
import { stayConnected } from './agent/connection.js';
import { inNextTask } from './browser/next-task.js';
import { followUrl } from './browser/route.js';
import { Frame } from './frame/frame.js';
import { handleKey } from './frame/keys.js';
import { followHeadline } from './frame/tab-title.js';

// Otherwise, rendering would prolong the task that has changed the state, or the frame that has scrolled.
options.debounceRendering = inNextTask;
followUrl();
stayConnected();
followHeadline();
addEventListener('keydown', handleKey);
render(<Frame />, document.body);
