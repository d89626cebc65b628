import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { arrangeInCircle, curveControlPoint, curveMidpoint, fitViewport, projectToPixels } from './projection.ts';

const place = fc.record({
  latitude: fc.double({ min: -55, max: 70, noNaN: true }),
  longitude: fc.double({ min: -180, max: 180, noNaN: true }),
});

it('shows every place, whatever the size of the drawing', async () => {
  await fc.assert(
    fc.property(fc.array(place, { minLength: 1 }), fc.integer({ min: 280, max: 1_100 }), (places, width) => {
      const view = fitViewport(places, width, width < 560 ? 0.7 : 0.44);
      for (const { x, y } of places.map((one) => projectToPixels(one, view))) {
        expect(x).toBeGreaterThan(-1);
        expect(x).toBeLessThan(width + 1);
        expect(y).toBeGreaterThan(-1);
        expect(y).toBeLessThan(view.height + 1);
      }
    }),
  );
});

it('bends a link to the north, unless another region lies there', () => {
  const [west, east] = [
    { x: 0, y: 100 },
    { x: 200, y: 100 },
  ];
  const middleBeside = (x: number, y: number) =>
    curveMidpoint(west, curveControlPoint(west, east, [west, east, { x, y }]), east);
  expect(middleBeside(50, 90)).toEqual({ x: 100, y: 135 });
  expect([middleBeside(50, 110).y, middleBeside(250, 90).y]).toEqual([65, 65]);
});

it('spreads regions without a place evenly', () => {
  const places = arrangeInCircle(Array.from({ length: 4 }, () => ({ latitude: 0, longitude: 0 })));
  expect(places.map(({ latitude, longitude }) => `${Math.round(latitude)} ${Math.round(longitude)}`)).toEqual([
    '0 -60',
    '15 0',
    '0 60',
    '-15 0',
  ]);
});
