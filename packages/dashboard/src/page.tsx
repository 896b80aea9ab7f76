import { render } from 'preact';

render(<h1>tserf</h1>, document.body);
