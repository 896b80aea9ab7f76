import { options, render } from 'preact';
import { stayConnected } from './agent/connection.js';
import { inNextTask } from './browser/next-task.js';
import { followUrl } from './browser/route.js';
import { Frame } from './frame/frame.js';
import { handleKey } from './frame/keys.js';
import { followHeadline } from './frame/tab-title.js';

// Render in a separate task, so that rendering doesn't extend the task or scroll frame that changed
// the state.
options.debounceRendering = inNextTask;
followUrl();
stayConnected();
followHeadline();
addEventListener('keydown', handleKey);
render(<Frame />, document.body);
