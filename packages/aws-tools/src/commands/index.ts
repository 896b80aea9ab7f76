import { commandTable, defineCommandGroup } from '@tserf/command';

export const command = defineCommandGroup({
  name: 'aws',
  usageCode: 2,
  description:
    'Runs clusters on Amazon EC2, and manages the resources they need. Uses the same credentials and region as the AWS CLI.',
  commands: commandTable({
    acl: ['Inspects and audits network ACLs', () => import('./acl.js')],
    ami: ['Lists machine images', () => import('./ami.js')],
    asg: ['Shows Auto Scaling groups', async () => (await import('./asg.js')).asg],
    console: ['Shows the console output of instances', () => import('./console.js')],
    doctor: ['Checks credentials, region, clock and permissions', () => import('./doctor.js')],
    down: ['Removes a cluster and all its resources', () => import('./down.js')],
    ips: ['Prints the addresses of instances', () => import('./ips.js')],
    key: ['Manages SSH key pairs', () => import('./key.js')],
    launch: ['Launches instances and waits until they are up', () => import('./launch.js')],
    lc: ['Shows launch configurations', async () => (await import('./asg.js')).lc],
    limits: ['Shows quota usage', () => import('./limits.js')],
    ls: ['Lists instances', () => import('./ls.js')],
    peers: ['Resolves a -retry-join address', () => import('./peers.js')],
    policy: ['Prints the permissions that commands need', () => import('./policy.js')],
    sg: ['Manages and audits security groups', () => import('./sg.js')],
    show: ['Shows instance details', () => import('./show.js')],
    ssh: ['Opens a shell on an instance, or runs a command there', () => import('./ssh.js')],
    start: ['Starts stopped instances', async () => (await import('./lifecycle.js')).start],
    stop: ['Stops instances', async () => (await import('./lifecycle.js')).stop],
    subnet: ['Lists subnets', async () => (await import('./vpc.js')).subnet],
    terminate: ['Terminates instances', async () => (await import('./lifecycle.js')).terminate],
    vpc: ['Lists VPCs', async () => (await import('./vpc.js')).vpc],
    wait: ['Waits until instances have reached a state', () => import('./wait.js')],
  }),
});
