import DefaultTheme from 'vitepress/theme';
import { Diagram } from './diagram.js';
import './theme.css';

export default {
  extends: DefaultTheme,
  enhanceApp: ({ app }) => app.component('Diagram', Diagram),
};
