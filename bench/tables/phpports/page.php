<?php

// One web request with one hold. It loads the package as Composer does.

declare(strict_types=1);

require __DIR__ . '/../../../php/fence.php';

echo Ticketing\hold([$_GET['seat']], 30, fn (): string => 'sold');
