import type { Moto } from './moto.ts';

/** Emulated instances with loopback addresses, so that local agents can stand in for them. */
export class LoopbackInstances {
  /** ID of the subnet, 127.77.0.0/16. */
  readonly subnet: string;
  readonly #moto: Moto;

  static async prepare(moto: Moto): Promise<LoopbackInstances> {
    const CidrBlock = '127.77.0.0/16';
    const vpc = await moto.call('ec2', { Action: 'CreateVpc', CidrBlock });
    const VpcId = textOf('vpcId', vpc);
    // By default, the emulator may pick a zone that has no small instance types.
    const place = { VpcId, CidrBlock, AvailabilityZone: 'us-east-1a' };
    const subnet = await moto.call('ec2', { Action: 'CreateSubnet', ...place });
    return new LoopbackInstances(moto, textOf('subnetId', subnet));
  }

  private constructor(moto: Moto, subnet: string) {
    this.#moto = moto;
    this.subnet = subnet;
  }

  /** Launches an instance of the cluster `lab`, and returns its ID. */
  async launch(host: string): Promise<string> {
    const answer = await this.#moto.call('ec2', {
      Action: 'RunInstances',
      ImageId: 'ami-0a000000000000001',
      InstanceType: 't3.micro',
      MinCount: '1',
      MaxCount: '1',
      SubnetId: this.subnet,
      PrivateIpAddress: host,
      'TagSpecification.1.ResourceType': 'instance',
      'TagSpecification.1.Tag.1.Key': 'tserf:cluster',
      'TagSpecification.1.Tag.1.Value': 'lab',
    });
    return textOf('instanceId', answer);
  }

  async terminate(id: string): Promise<void> {
    await this.#moto.call('ec2', { Action: 'TerminateInstances', 'InstanceId.1': id });
  }

  /** The script that the instance runs on first boot. */
  async userDataOf(id: string): Promise<string> {
    const request = { InstanceId: id, Attribute: 'userData' };
    const answer = await this.#moto.call('ec2', {
      Action: 'DescribeInstanceAttribute',
      ...request,
    });
    return Buffer.from(textOf('value', answer), 'base64').toString('utf8');
  }
}

/** Returns the text of the first element with this name. */
function textOf(name: string, xml: string): string {
  const value = new RegExp(`<${name}>([^<]*)<`).exec(xml)?.[1];
  if (value === undefined) throw new Error(`no ${name} in ${xml}`);
  return value;
}
