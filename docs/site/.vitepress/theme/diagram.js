import { useData } from 'vitepress';
import { h, onMounted, ref, watch } from 'vue';

let renderCount = 0;

/** A Mermaid diagram, rendered in the browser in the current color scheme. */
export const Diagram = {
  props: ['source'],
  setup(props) {
    const { isDark } = useData();
    const svg = ref('');

    async function render() {
      const { default: mermaid } = await import('mermaid');
      mermaid.initialize({
        startOnLoad: false,
        theme: isDark.value ? 'dark' : 'neutral',
        sequence: { mirrorActors: false },
        flowchart: { wrappingWidth: 200 },
      });
      renderCount += 1;
      const result = await mermaid.render(
        `diagram-${renderCount}`,
        decodeURIComponent(props.source),
      );
      // On a phone, a wide diagram scrolls instead of shrinking until it is unreadable.
      svg.value = result.svg.replace(/max-width: ([\d.]+px)/, '$&; min-width: calc(0.6 * $1)');
    }

    onMounted(() => watch([isDark, () => props.source], render, { immediate: true }));
    return () => h('div', { class: 'diagram', innerHTML: svg.value });
  },
};
