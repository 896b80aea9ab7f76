import { commandTable, defineCommandGroup } from '@tserf/command';

export const command = defineCommandGroup({
  name: 'aws',
  usageCode: 2,
  description:
    'Runs clusters on Amazon EC2, and looks after what they need there. Needs the usual AWS credentials.',
  commands: commandTable({
    acl: ['Looks after network ACLs', () => import('./acl.js')],
    ami: ['Lists images for instances', () => import('./ami.js')],
    asg: ['Shows scaling groups', async () => (await import('./asg.js')).asg],
    console: ['Shows what instances have printed while they started', () => import('./console.js')],
    doctor: ['Checks credentials, region, clock and permissions', () => import('./doctor.js')],
    down: ['Removes a cluster with everything that belongs to it', () => import('./down.js')],
    ips: ['Prints the addresses of instances', () => import('./ips.js')],
    key: ['Looks after key pairs for SSH', () => import('./key.js')],
    launch: ['Launches instances and waits until they are up', () => import('./launch.js')],
    lc: ['Shows launch configurations', async () => (await import('./asg.js')).lc],
    limits: ['Shows how much of your quotas is used', () => import('./limits.js')],
    ls: ['Lists instances', () => import('./ls.js')],
    peers: ['Prints what an address of -retry-join finds', () => import('./peers.js')],
    policy: ['Prints the permissions that commands need', () => import('./policy.js')],
    sg: ['Looks after security groups, and checks them', () => import('./sg.js')],
    show: ['Shows everything about instances', () => import('./show.js')],
    ssh: ['Opens a shell on an instance, or runs a command there', () => import('./ssh.js')],
    start: ['Starts stopped instances', async () => (await import('./lifecycle.js')).start],
    stop: ['Stops instances', async () => (await import('./lifecycle.js')).stop],
    subnet: ['Lists subnets', async () => (await import('./vpc.js')).subnet],
    terminate: ['Terminates instances', async () => (await import('./lifecycle.js')).terminate],
    vpc: ['Lists VPCs', async () => (await import('./vpc.js')).vpc],
    wait: ['Waits until instances have reached a state', () => import('./wait.js')],
  }),
});
