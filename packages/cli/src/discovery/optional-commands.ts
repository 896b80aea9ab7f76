/**
 * Commands provided by the optional peer dependencies of `tserf`. Their names are reserved even
 * when the package is missing, so that `tserf` can say what to install and no other package can
 * claim them.
 */
export const optionalCommands = [
  {
    name: 'aws',
    summary: 'Runs clusters on Amazon EC2',
    group: 'Create and simulate clusters',
    packageName: '@tserf/aws-tools',
  },
  {
    name: 'docker',
    summary: 'Runs clusters in Docker containers',
    group: 'Create and simulate clusters',
    packageName: '@tserf/docker-tools',
  },
] as const;
