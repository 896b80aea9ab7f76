// Checks that the code that hosts plugins doesn't refer to any of them by name.

const hosts =
  /^packages\/((core|client|signing|agent|command|rollout)\/src|dashboard\/src\/server|cli\/src\/(main|discovery))\//;

/** False positives from Node.js APIs, systemd and the Domain Name System. */
const homonyms = [
  { plugin: 'exec', identifier: /^exec(File|FileSync|Path|Argv)?$/, string: /^SYSTEMD_EXEC_PID$/ },
  { plugin: 'uptime', identifier: /^uptime$/ },
  { plugin: 'notify', identifier: /^notify/ },
  { plugin: 'dns', identifier: /./, string: /^(node:dns|dns-packet)/ },
  { plugin: 'dns', string: /./, file: /^packages\/agent\/src\/discovery\// },
];

/**
 * Reports identifiers and strings that contain a plugin's name. Comments and prose (any string with
 * a space) may mention plugins as examples.
 *
 * @param plugins Names such as `config-push`.
 */
export function pluginNameProblems({ file, words }, plugins) {
  if (!hosts.test(file)) return [];
  const problems = words.flatMap((word) => {
    if (/\s/.test(word.text)) return [];
    const parts = kebabCase(word.text);
    return plugins
      .filter((plugin) => parts.includes(`-${plugin}-`) && !isHomonym(plugin, word, file))
      .map((plugin) => `${file}:${word.line()}: '${word.text}' names the plugin ${plugin}`);
  });
  return [...new Set(problems)];
}

/**
 * Converts to kebab case with surrounding dashes, so `configPushQuery` and `_config_push_query`
 * both become `-config-push-query-`.
 */
function kebabCase(text) {
  const spaced = text.replaceAll(/([a-z\d])([A-Z])/g, '$1-$2').toLowerCase();
  return `-${spaced}-`.replaceAll(/[^a-z\d]+/g, '-');
}

function isHomonym(plugin, { kind, text }, file) {
  return homonyms.some(
    (each) => each.plugin === plugin && each[kind]?.test(text) && (each.file?.test(file) ?? true),
  );
}
