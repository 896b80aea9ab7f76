import { commandTable, defineCommandGroup } from '@tserf/command';
import { vpcFlag } from './common/flags.js';
import { defineList } from './common/list.js';

const subnetLs = defineList({
  usage: 'aws subnet ls [options]',
  description: 'Lists the subnets in a region. Each belongs to one VPC and one zone.',
  flags: vpcFlag,
  read: ({ tools, aws, signal }, { vpc }) => tools.listSubnets(aws, vpc, signal),
  titles: ['NAME', 'SUBNET', 'VPC', 'ZONE', 'NETWORK', 'FREE', 'PUBLIC'],
  row: ({ id, name, vpc, zone, network, freeAddresses, isPublic }) => [
    name,
    id,
    vpc,
    zone,
    network,
    freeAddresses,
    isPublic,
  ],
});

export const subnet = defineCommandGroup({
  name: 'aws subnet',
  description: 'Shows subnets, the address ranges within a VPC in which instances run.',
  commands: commandTable({ ls: ['Lists subnets', async () => subnetLs] }),
});

const vpcLs = defineList({
  usage: 'aws vpc ls [options]',
  description: 'Lists the VPCs in a region and their address ranges.',
  read: ({ tools, aws, signal }) => tools.listVpcs(aws, signal),
  titles: ['NAME', 'VPC', 'DEFAULT', 'NETWORKS'],
  row: ({ id, name, isDefault, networks }) => [name, id, isDefault, networks.join(' ')],
});

export const vpc = defineCommandGroup({
  name: 'aws vpc',
  description: 'Shows VPCs, the private networks of an account.',
  commands: commandTable({ ls: ['Lists VPCs', async () => vpcLs] }),
});
