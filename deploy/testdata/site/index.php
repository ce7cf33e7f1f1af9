<?php

// A shop that answers every path. It checks nothing, so only the gate keeps strangers out.

declare(strict_types=1);

header('Shop-Saw-Entry: ' . ($_SERVER['HTTP_TICKETING_ENTRY'] ?? ''));
echo 'the shop';
